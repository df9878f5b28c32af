import { findOwnProblems } from '../assessment/find-problems.ts';
import { readVitals } from '../survey/read-vitals.ts';
import { checkProblems, PROBLEM_CHECKS } from './checks/problems.ts';
import type { EtcdFacts } from './collect-etcd-facts.ts';
import type { CheckGroup, DoctorContext } from './context.ts';

/** The problems that `lifeboat status` shows, as checks. */
export function problemSteps(context: DoctorContext, { reading }: EtcdFacts): CheckGroup[] {
  const { config, agent } = context;
  return [
    {
      ids: PROBLEM_CHECKS,
      run: async (signal) => {
        const vitals = await (agent?.vitals(reading, signal) ?? readVitals(context, reading, signal));
        return checkProblems(findOwnProblems(config, vitals), vitals, agent?.audit());
      },
    },
  ];
}
