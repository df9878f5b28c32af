import { inspect } from 'node:util';
import { LAB_FAILURE } from '../../tools/test-run/lab-failure.ts';
import type { Violation } from './checks.ts';
import { History } from './history.ts';
import { playAllLost } from './log/all-lost.ts';
import { playAnyPoint } from './log/any-point.ts';
import { playDamage } from './log/damage.ts';
import { playSurprises } from './log/surprises/play-surprises.ts';
import type { Tally } from './log/surprises/tally.ts';
import { recover } from './operator.ts';
import { scenarioLines, stepText, type LogScenario, type Scenario } from './scenario.ts';
import { openSite } from './site.ts';
import type { Run } from './terminal.ts';

export interface Result {
  readonly scenario: Scenario | LogScenario;
  readonly violations: readonly Violation[];
  /** Why the lab could not play the scenario to its end. This alone says nothing about the product. */
  readonly labFailure: string | undefined;
  readonly ends: readonly string[];
  readonly transcript: readonly string[];
  readonly seconds: number;
  /** After `all-lost`: for how long etcd had acknowledged writes that the bucket lacked. */
  readonly lossSeconds: number | undefined;
  /** After `surprises`. */
  readonly tally?: Tally | undefined;
}

interface PlayOptions {
  /** The main.js under test. */
  readonly program: string;
  /** Gets what ends the hosts, for a caller that can be interrupted. */
  readonly cleanups?: AsyncDisposable[];
}

/** Plays a scenario on real etcd and real agents. Never throws. */
export async function play(
  scenario: Scenario | LogScenario,
  { program, cleanups = [] }: PlayOptions,
): Promise<Result> {
  const startedMs = performance.now();
  const seconds = (): number => (performance.now() - startedMs) / 1000;
  const transcript: string[] = [];
  const note = (text: string): void => {
    transcript.push(text.startsWith(' ') ? text : `[${seconds().toFixed(1)} s] ${text}`);
  };
  const record: Omit<Run, 'site'> = { violations: [], ends: [], note };
  let labFailure: string | undefined;
  let lossSeconds: number | undefined;
  let tally: Tally | undefined;
  try {
    const stage = { ...record, program, cleanups };
    if (!('log' in scenario))
      await playOn({ ...record, site: await openSite(scenario, program, cleanups) }, scenario);
    else if (scenario.log === 'all-lost') lossSeconds = await playAllLost(stage, scenario);
    else if (scenario.log === 'surprises') tally = await playSurprises(stage, scenario);
    else if (scenario.log === 'damage') await playDamage(stage, scenario);
    else await playAnyPoint(stage, scenario);
  } catch (error) {
    labFailure = error instanceof Error ? error.message : String(error);
    note(inspect(error));
  } finally {
    await cleanUp(cleanups);
  }
  const violations = [...new Map(record.violations.map((one) => [one.message, one])).values()];
  return {
    scenario,
    violations,
    labFailure,
    ends: record.ends,
    transcript,
    seconds: seconds(),
    lossSeconds,
    tally,
  };
}

export async function cleanUp(cleanups: AsyncDisposable[]): Promise<void> {
  for (let last = cleanups.pop(); last !== undefined; last = cleanups.pop())
    await last[Symbol.asyncDispose]();
}

async function playOn(run: Run, { history, disaster, operator }: Scenario): Promise<void> {
  const player = new History(run);
  for (const step of [...history, ...disaster]) {
    run.note(stepText(step));
    await player.play(step);
    if (player.isBroken) return;
  }
  await run.site.settle();
  await run.site.untilLinked();
  await recover(run, operator);
}

export function hasFailed({ violations, labFailure }: Result): boolean {
  return violations.length > 0 || labFailure !== undefined;
}

/**
 * Throws the report of a run that failed. The gate repeats only a failure of the lab, so a run that
 * also violated a check is never called one.
 */
export function expectNoFailure(result: Result): void {
  const [violation] = result.violations;
  if (violation !== undefined)
    throw new Error(`VIOLATED check ${violation.check}: ${violation.message}\n${reportOf(result)}`);
  if (result.labFailure !== undefined)
    throw new Error(`${LAB_FAILURE}: ${result.labFailure}\n${reportOf(result)}`);
}

/** Returns what is needed to understand and repeat a run. `options` are those of the runner. */
export function reportOf({ scenario, violations, labFailure, transcript }: Result, options = ''): string {
  return [
    `seed ${scenario.seed}`,
    ...scenarioLines(scenario),
    ...transcript,
    ...violations.map(({ check, message }) => `VIOLATED check ${check}: ${message}`),
    ...(labFailure === undefined ? [] : [`${LAB_FAILURE}: ${labFailure}`]),
    `To repeat it: npm run disasters -- --seeds ${scenario.seed}${logOptionsOf(scenario)}${options}`,
  ].join('\n');
}

function logOptionsOf(scenario: Scenario | LogScenario): string {
  if (!('log' in scenario)) return scenario.hasLog === true ? ' --log on' : '';
  if (scenario.log === 'surprises') return ' --log surprises';
  return ` --log ${scenario.log} --seconds ${scenario.seconds} --points ${scenario.points}`;
}
