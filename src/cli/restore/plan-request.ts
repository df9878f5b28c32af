import { AgentError } from '../../base/errors/agent-error.ts';
import { formatCount } from '../../base/text/units.ts';
import { LARGEST_BUMP, planRequest, type PlanRequest } from '../../formats/recovery/plan-request.ts';
import { pathForAgent } from '../send-path.ts';
import { wantedPointOf, type PointOptions } from '../snapshot/choose/point-options.ts';

/** The options of `restore plan` and `restore run`, as commander returns them. */
export interface PlanOptions extends PointOptions {
  readonly snapshot?: string;
  readonly file?: string;
  /** `true` without an agent. */
  readonly fromMember?: string | true;
  readonly skipHashCheck?: boolean;
  readonly reason?: string;
  readonly discardCurrent?: boolean;
  readonly allowForeign?: boolean;
  readonly allowNewerSnapshot?: boolean;
  readonly allowUntestedEtcd?: boolean;
  readonly disarmAlarms?: boolean;
  readonly bumpRevision?: string | false;
  /** `false` with `--no-test-restore`. Commander returns `true` without it. */
  readonly testRestore?: boolean;
  readonly without?: readonly string[];
}

/** Returns the flags that the operator used. */
export function givenPlanFlags(options: PlanOptions): string[] {
  const flags: Record<keyof PlanOptions, string> = {
    snapshot: '--snapshot',
    at: '--at',
    revision: '--revision',
    history: '--history',
    skipUnreadable: '--skip-unreadable',
    file: '--file',
    fromMember: '--from-member',
    skipHashCheck: '--skip-hash-check',
    reason: '--reason',
    discardCurrent: '--discard-current',
    allowForeign: '--allow-foreign',
    allowNewerSnapshot: '--allow-newer-snapshot',
    allowUntestedEtcd: '--allow-untested-etcd',
    disarmAlarms: '--disarm-alarms',
    bumpRevision: options.bumpRevision === false ? '--no-bump-revision' : '--bump-revision',
    testRestore: '--no-test-restore',
    without: '--without',
  };
  const { testRestore, ...others } = options;
  const given: PlanOptions = testRestore === false ? options : others;
  return Object.entries(flags)
    .filter(([name]) => given[name as keyof PlanOptions] !== undefined)
    .map(([, flag]) => flag);
}

/**
 * Converts the options to a request.
 *
 * @throws {AgentError} `USAGE` for options that exclude or require each other.
 */
export function planRequestOf(options: PlanOptions, workingDirectory: string, nowMs: number): PlanRequest {
  const { skipHashCheck = false, reason, without = [] } = options;
  if (skipHashCheck !== (reason !== undefined)) {
    throw new AgentError(
      'USAGE',
      '--skip-hash-check and --reason must be used together: state why you skip the check',
    );
  }
  const parsed = planRequest.safeParse({
    source: sourceOf(options, workingDirectory, nowMs),
    skipHashCheck,
    ...(reason === undefined ? {} : { reason }),
    ...allowancesOf(options),
    ...(options.bumpRevision === undefined ? {} : { bumpRevision: bumpOf(options.bumpRevision) }),
    ...(options.testRestore === false ? { testRestore: false } : {}),
    without: [...new Set(without)],
  });
  if (parsed.success) return parsed.data;
  const problems = parsed.error.issues.map(
    (issue) => `${issue.path.map(String).join('.')}: ${issue.message}`,
  );
  throw new AgentError('USAGE', problems.join('; '));
}

function allowancesOf(options: PlanOptions) {
  const { discardCurrent = false, allowForeign = false, disarmAlarms = false } = options;
  const { allowNewerSnapshot, allowUntestedEtcd } = options;
  return {
    discardCurrent,
    allowForeign,
    disarmAlarms,
    ...(allowNewerSnapshot === undefined ? {} : { allowNewerSnapshot }),
    ...(allowUntestedEtcd === undefined ? {} : { allowUntestedEtcd }),
  };
}

/** Accepts separators between thousands: `1,000,000,000` or `1_000_000_000`. */
function bumpOf(value: string | false): number | false {
  if (value === false) return false;
  const amount = /^\d[\d,_]*$/.test(value) ? Number(value.replaceAll(/[,_]/g, '')) : 0;
  if (amount >= 1 && amount <= LARGEST_BUMP) return amount;
  throw new AgentError(
    'USAGE',
    `--bump-revision ${value}: must be a whole number from 1 to ${formatCount(LARGEST_BUMP)}; to keep the revision, use --no-bump-revision`,
  );
}

function sourceOf(options: PlanOptions, workingDirectory: string, nowMs: number): PlanRequest['source'] {
  const { snapshot, file, fromMember, revision } = options;
  // A revision can be inside a snapshot.
  const exclusive = [
    '--at',
    '--revision',
    '--file',
    '--from-member',
    ...(revision === undefined ? ['--snapshot'] : []),
    ...((file ?? fromMember) === undefined ? [] : ['--history']),
  ];
  const sources = givenPlanFlags(options).filter((flag) => exclusive.includes(flag));
  if (sources.length > 1) throw new AgentError('USAGE', `${sources.join(' and ')} cannot be used together`);
  const point = wantedPointOf(options, nowMs, snapshot);
  if (point !== undefined) return { from: 'point', point };
  if (file !== undefined) return { from: 'file', path: pathForAgent(file, workingDirectory) };
  if (fromMember !== undefined)
    return { from: 'member', ...(fromMember === true ? {} : { agent: fromMember }) };
  return snapshot === undefined ? { from: 'latest' } : { from: 'snapshot', id: snapshot };
}
