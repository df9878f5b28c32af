import { mkdir, readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';
import type { Clock } from '../../base/clock.ts';
import { readTextIfPresent, removeDurably, writeTextDurably } from '../../base/files/durable-file.ts';
import { formatDuration } from '../../base/units.ts';
import { canonicalSha256 } from '../../formats/canonical-json.ts';
import { operationPlan, type OperationPlan } from '../../formats/restore-plan.ts';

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
}

/** Older plans are removed, because the situation has changed since. */
const MAX_PLANS = 16;

/** The operator confirms what the plan shows, so the plan must be recent. */
const PLAN_VALID_MS = 15 * 60_000;

export async function openPlanStore(stateDir: string, clock: Clock): Promise<PlanStore> {
  const directory = join(stateDir, 'plans');
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const pathOf = (hash: string): string => join(directory, `${hash}.json`);
  return {
    keep: async (plan) => {
      await writeTextDurably(pathOf(plan.hash), JSON.stringify(plan));
      await removeOldest(directory);
    },
    take: async (beginning) => {
      const hash = await findHash(directory, beginning);
      const text = await readTextIfPresent(pathOf(hash));
      if (text === undefined)
        throw new AgentError('PLAN_UNKNOWN', `plan ${hash} was not made by this agent, or has already run`);
      const plan = parsePlan(text);
      if (plan?.hash !== hash)
        throw new AgentError('STATE_DAMAGED', `the plan in ${pathOf(hash)} does not match its hash`);
      await removeDurably(pathOf(hash));
      // The age is negative if the clock was set back since.
      if (Math.abs(clock.now() - Date.parse(plan.measured.at)) <= PLAN_VALID_MS) return plan;
      throw new AgentError(
        'PLAN_EXPIRED',
        `plan ${hash} was made at ${plan.measured.at} and was valid for ${formatDuration(PLAN_VALID_MS)}`,
      );
    },
  };
}

/** Returns `beginning` if no plan has it. */
async function findHash(directory: string, beginning: string): Promise<string> {
  const hashes = (await readdir(directory)).flatMap((name) => /^([0-9a-f]{64})\.json$/.exec(name)?.[1] ?? []);
  const matches = hashes.filter((hash) => hash.startsWith(beginning));
  if (matches.length <= 1) return matches[0] ?? beginning;
  throw new AgentError('ID_AMBIGUOUS', `several plans begin with ${beginning}: ${matches.join(', ')}`);
}

function parsePlan(text: string): OperationPlan | undefined {
  const parsed = operationPlan.safeParse(JSON.parse(text));
  return parsed.success && canonicalSha256(parsed.data.decided) === parsed.data.hash
    ? parsed.data
    : undefined;
}

async function removeOldest(directory: string): Promise<void> {
  const plans = await Promise.all(
    (await readdir(directory)).map(async (name) => {
      const text = (await readTextIfPresent(join(directory, name))) ?? '{}';
      return { name, at: parsePlan(text)?.measured.at ?? '' };
    }),
  );
  plans.sort((a, b) => (a.at < b.at ? 1 : -1));
  for (const { name } of plans.slice(MAX_PLANS)) await removeDurably(join(directory, name));
}
