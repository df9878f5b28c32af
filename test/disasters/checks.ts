import { levelOf } from '../../src/agent/page/level.ts';
import type { PlanMeasurement } from '../../src/formats/recovery/plan.ts';
import type { ClusterStatus } from '../../src/formats/status/cluster-status.ts';
import type { TrueLoss } from './ledger.ts';

// The first five checks of CONTRIBUTING.md. Each compares what the product said with what the lab saw. Pure.

export interface Violation {
  readonly check: 1 | 2 | 3 | 4 | 5 | 6 | 7 | 8 | 9;
  readonly message: string;
}

/** By which a restore raises the revision. */
const STEP = 1_000_000_000;

function found(check: Violation['check'], cases: readonly (readonly [boolean, string])[]): Violation[] {
  return cases.flatMap(([isViolated, message]) => (isViolated ? [{ check, message }] : []));
}

export interface RestoreEnd {
  readonly discardsCurrent: boolean;
  /** Whether the client could write just before the restore. */
  readonly tookWrites: boolean;
  readonly hasStopped: boolean;
  /** `refused` if the restore did not begin. */
  readonly phase: string;
  /** Whether the lab knows a good reason to give up before the stop. */
  readonly hasObstacle: boolean;
}

export function checkRestoreEnd({
  discardsCurrent,
  tookWrites,
  hasStopped,
  phase,
  hasObstacle,
}: RestoreEnd): Violation[] {
  const isWorking = tookWrites && !discardsCurrent;
  const hasFailed = phase !== 'finished';
  return [
    ...found(1, [
      [isWorking && hasStopped, 'a cluster that takes writes was stopped without --discard-current'],
    ]),
    ...found(3, [
      [hasFailed && hasStopped, `the restore stopped etcd, and ended ${phase}`],
      [
        hasFailed && !hasStopped && !hasObstacle && !isWorking,
        `the command that the plan printed ended ${phase}`,
      ],
    ]),
  ];
}

export type StatedLoss = Pick<
  PlanMeasurement,
  'lostRevisions' | 'lostAtMost' | 'lossUnknown' | 'completeUntil'
>;

/** @param source - Who stated the loss, for example `the plan`. */
export function checkLossNumbers(
  source: string,
  { lostRevisions = 0, lostAtMost = Infinity, completeUntil = '' }: StatedLoss,
  truth: TrueLoss,
): Violation[] {
  return found(2, [
    [
      (truth.firstMs ?? Infinity) < Date.parse(completeUntil),
      `${source} says that nothing is lost before ${completeUntil}, but an earlier write is`,
    ],
    [
      lostAtMost < truth.atLeast,
      `${source} says that at most ${lostAtMost} revisions are lost, but ${truth.atLeast} acknowledged ones are`,
    ],
    [
      lostRevisions > truth.atMost,
      `${source} says that ${lostRevisions} revisions are lost, but at most ${truth.atMost} are`,
    ],
  ]);
}

export interface PlanOutcome {
  readonly measured: StatedLoss & Pick<PlanMeasurement, 'warnings'>;
  readonly text: string;
  readonly truth: TrueLoss;
  /** Whether the restore changed users, roles or the switch of authentication. */
  readonly isAccessLost: boolean;
  /** Whether the agents could ask a member that had quorum. */
  readonly hadQuorum: boolean;
  /** Whether no member could take writes, and the agents could read the whole log of each. */
  readonly areAllLogsReadable: boolean;
}

export function checkPlannedLoss(outcome: PlanOutcome): Violation[] {
  const { measured, text, truth, isAccessLost, hadQuorum, areAllLogsReadable } = outcome;
  const isBounded = measured.lostAtMost !== undefined;
  const section = /^loses +(.*\n(?: .*\n)*)/m.exec(text)?.[1] ?? '';
  const saysNothing = section.startsWith('nothing:');
  const namesAccess = measured.warnings.some((warning) => /users|roles|authentication/i.test(warning));
  return [
    ...checkLossNumbers('the plan', measured, truth),
    ...(areAllLogsReadable ? checkExact(measured, truth) : []),
    ...found(2, [
      [
        saysNothing && (truth.atLeast > 0 || isAccessLost),
        'the plan says that nothing is lost, but something is',
      ],
      [!isBounded && !/at least|unknown/i.test(section), 'the plan does not call its lower bound one'],
      [
        isAccessLost && (isBounded || hadQuorum) && !namesAccess,
        'changes of users, roles or authentication are lost without a warning',
      ],
    ]),
  ];
}

/** A write without an acknowledgement can be in a log, and nobody knows whether etcd would have applied it. */
function checkExact({ lostRevisions, lostAtMost, lossUnknown }: StatedLoss, truth: TrueLoss): Violation[] {
  const isVague =
    lostAtMost === undefined || (lostAtMost !== lostRevisions && truth.atLeast === truth.atMost);
  const stated = lossUnknown ?? `${String(lostRevisions)} to ${String(lostAtMost)} revisions`;
  return found(2, [[isVague, `all logs are readable, but the loss is not exact: ${stated}`]]);
}

/** For advice that is said to lose nothing. */
export function checkNothingLost(truth: TrueLoss, isAccessLost: boolean): Violation[] {
  return found(2, [
    [truth.atLeast > 0, `advice that loses nothing lost ${truth.atLeast} acknowledged revisions`],
    [isAccessLost, 'advice that loses nothing lost changes of users, roles or authentication'],
  ]);
}

export interface Revisions {
  /** The highest revision that the client saw before. */
  readonly seen: number;
  readonly now: number;
  /** Whether a host of the restore still had the data of its member. */
  readonly hasRecords: boolean;
  readonly warnings: readonly string[];
}

export function checkRevisions({ seen, now, hasRecords, warnings }: Revisions): Violation[] {
  const isExcused = !hasRecords && warnings.some((warning) => /revision/i.test(warning));
  return found(4, [
    [now < seen && !isExcused, `the next revision follows ${now}, but the client has seen ${seen}`],
    [now > seen + 1.6 * STEP, `the revision goes from ${seen} to ${now}, which is more than one step`],
  ]);
}

/** Returns the views that tell the operator that all is well. */
export function greenViews(command: ClusterStatus | undefined, page: ClusterStatus): string[] {
  const isCommandGreen =
    command?.headline.startsWith('The cluster works') === true &&
    withOffsiteCopy(command).problems.length === 0;
  return [
    ...(isCommandGreen ? ['status --all'] : []),
    ...(levelOf(withOffsiteCopy(page)) === 'ok' ? ['the page'] : []),
  ];
}

/** The lab makes no off-site copies. With that problem, nothing would ever be green, and check 5 could not fail. */
function withOffsiteCopy<Status extends ClusterStatus>(status: Status): Status & { problems: unknown[] } {
  const { problems = [] } = status as { problems?: readonly { id: string }[] };
  return { ...status, problems: problems.filter(({ id }) => id !== 'no-offsite-copy') };
}

export interface Look {
  readonly green: readonly string[];
  readonly takesWrites: boolean;
  /** Before and after the look. Missing without quorum. */
  readonly revisions: readonly [number | undefined, number | undefined];
  readonly isReady: boolean;
  /** Missing if the documentation does not decide it. */
  readonly shouldBeReady: boolean | undefined;
}

export function checkLook({
  green,
  takesWrites,
  revisions,
  isReady,
  shouldBeReady = isReady,
}: Look): Violation[] {
  const [before, after] = revisions;
  return found(5, [
    [green.length > 0 && !takesWrites, `green, but the client cannot write: ${green.join(', ')}`],
    [
      before !== undefined && after !== undefined && before !== after,
      `the revision went from ${before ?? ''} to ${after ?? ''} while only the status was read`,
    ],
    [
      isReady !== shouldBeReady,
      `/readyz says ${isReady ? 'ready, but an agent is missing' : 'not ready, but all agents run'}`,
    ],
  ]);
}
