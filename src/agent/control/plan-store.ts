import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { PARTIAL_SUFFIX, removeDurably, writeTextDurably } from '../../base/files/durable-file.ts';
import { examineStateFile, requireStateFile, unusableState } from '../../base/files/state-file.ts';
import type { Log } from '../../base/log/log.ts';
import { formatDuration } from '../../base/text/units.ts';
import type { Clock } from '../../base/time/clock.ts';
import { canonicalSha256 } from '../../formats/fields/canonical-json.ts';
import { operationPlan, type OperationPlan } from '../../formats/recovery/plan.ts';
import { PLAN_COMMAND } from '../../health/advice/commands/commands.ts';

/** Plans that the operator can confirm. Stored in `<stateDir>/plans/<hash>.json`. */
export interface PlanStore {
  keep(plan: OperationPlan): Promise<void>;
  /**
   * Returns the plan and removes it, because a plan can run only once.
   *
   * @param beginning - Of its hash: see `planHashBeginning`.
   * @throws {AgentError} `PLAN_UNKNOWN`, `ID_AMBIGUOUS`, `PLAN_EXPIRED`, `STATE_DAMAGED`.
   */
  take(beginning: string): Promise<OperationPlan>;
  /** Returns the plans that have not run, also expired ones. */
  list(): Promise<OperationPlan[]>;
}

/** Older plans are removed, because the situation has changed since. */
const MAX_PLANS = 16;

/** The operator confirms what the plan shows, so the plan must be recent. */
const PLAN_VALID_MS = 15 * 60_000;

/** The age is negative if the clock was set back since. */
export function isPlanExpired(madeAt: string, nowMs: number): boolean {
  return Math.abs(nowMs - Date.parse(madeAt)) > PLAN_VALID_MS;
}

const PLAN_AGAIN = `Make a new plan with \`${PLAN_COMMAND}\``;

/** Removes the incomplete files that a crash left. */
export async function openPlanStore(stateDir: string, clock: Clock, log: Log): Promise<PlanStore> {
  const directory = join(stateDir, 'plans');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  for (const name of await readdir(directory)) {
    if (name.endsWith(PARTIAL_SUFFIX)) await removeDurably(join(directory, name));
  }
  return {
    keep: async (plan) => {
      await writeTextDurably(pathOf(directory, plan.hash), JSON.stringify(plan));
      await removeUnneeded(directory, log);
    },
    take: async (beginning) => {
      const hash = await findHash(directory, beginning);
      const path = pathOf(directory, hash);
      const plan = await requireStateFile(path, operationPlan, PLAN_AGAIN);
      if (plan === undefined)
        throw new AgentError('PLAN_UNKNOWN', `plan ${hash} was not made by this agent, or has already run`);
      if (plan.hash !== hash || canonicalSha256(plan.decided) !== hash)
        throw unusableState(
          path,
          { state: 'damaged', problem: 'the plan does not match its hash' },
          PLAN_AGAIN,
        );
      await removeDurably(path);
      if (!isPlanExpired(plan.measured.at, clock.now())) return plan;
      throw new AgentError(
        'PLAN_EXPIRED',
        `plan ${hash} was made at ${plan.measured.at} and was valid for ${formatDuration(PLAN_VALID_MS)}`,
      );
    },
    list: async () => {
      const paths = (await storedHashes(directory)).map((hash) => pathOf(directory, hash));
      const found = await Promise.all(paths.map((path) => examineStateFile(path, operationPlan)));
      return found.flatMap((each) => (each.state === 'read' ? [each.value] : []));
    },
  };
}

/** Returns `beginning` if no plan has it. */
async function findHash(directory: string, beginning: string): Promise<string> {
  const matches = (await storedHashes(directory)).filter((hash) => hash.startsWith(beginning));
  if (matches.length <= 1) return matches[0] ?? beginning;
  throw new AgentError('ID_AMBIGUOUS', `several plans begin with ${beginning}: ${matches.join(', ')}`);
}

function pathOf(directory: string, hash: string): string {
  return join(directory, `${hash}.json`);
}

/** Ignores all other files, for example a plan that is being written. */
async function storedHashes(directory: string): Promise<string[]> {
  return (await readdir(directory)).flatMap((name) => /^([0-9a-f]{64})\.json$/.exec(name)?.[1] ?? []);
}

/** Removes the oldest plans, and those that cannot be used. The operator can always make a new one. */
async function removeUnneeded(directory: string, log: Log): Promise<void> {
  const plans: { readonly path: string; readonly at: string }[] = [];
  for (const hash of await storedHashes(directory)) {
    const path = pathOf(directory, hash);
    const found = await examineStateFile(path, operationPlan);
    if (found.state === 'read') plans.push({ path, at: found.value.measured.at });
    else if (found.state !== 'absent') {
      log.warn({ path, problem: found.problem }, 'removing a plan that cannot be used');
      await removeDurably(path);
    }
  }
  plans.sort((a, b) => (a.at < b.at ? 1 : -1));
  for (const { path } of plans.slice(MAX_PLANS)) await removeDurably(path);
}
