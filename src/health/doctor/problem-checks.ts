import { findOwnProblems } from '../advice/problems/find-problems.ts';
import type { KnownProblem } from '../advice/problems/problem-facts.ts';
import { readVitals } from '../survey/read-vitals.ts';
import { OFFSITE_TIMEOUT_MS } from './agent-checks.ts';
import type { Check } from './checks/check.ts';
import { checkOfProblem, checkProblems, PROBLEM_CHECKS } from './checks/problems.ts';
import type { EtcdFacts } from './collect-etcd-facts.ts';
import type { CheckGroup, DoctorContext } from './context.ts';

/** The problems that `lifeboat status` shows, as checks. */
export function problemSteps(context: DoctorContext, { reading, member }: EtcdFacts): CheckGroup[] {
  const { config, agent } = context;
  return [
    {
      ids: PROBLEM_CHECKS,
      ...(config.snapshots.offsite && { timeoutMs: OFFSITE_TIMEOUT_MS }),
      run: async (signal) => {
        const own = { reading, isLearner: member.isLearner === true };
        const vitals = await (agent?.vitals(own, signal) ?? readVitals(context, reading, signal));
        return checkProblems(findOwnProblems(config, vitals), vitals, agent?.audit());
      },
    },
  ];
}

/** Programs that are older than the `problems` of the status look for a full database in its `warnings`. */
export function quotaWarnings(problems: readonly KnownProblem[]): Check[] {
  return problems
    .filter(({ id }) => id === 'alarm-nospace' || id.startsWith('quota-'))
    .map((problem) => ({ ...checkOfProblem(problem), id: 'etcd.quota' }));
}
