import { momentText } from '../../../base/text/moment-text.ts';
import type { WindowCut, RecoveryVerdict, AtRisk } from '../../../formats/log/log-status.ts';
import type { HostVitals } from '../../../formats/status/host-vitals.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import type { ProblemId, RepairStep } from '../../../formats/status/problem.ts';
import { riskText } from '../../assessment/protection/writes-at-risk.ts';
import { agentsOf, type KnownProblem, type ReportingHost } from './problem-facts.ts';

type Host = Pick<ReportingHost, 'agent' | 'backups' | 'log'>;

const LOOK_AGAIN = commandText({ name: 'doctor', options: { '--all': true } });
const MENDS = { what: 'The agent repairs this by itself. Afterwards, find out what changed the files' };
const FIX = { what: 'Fix the cause, and check again', command: LOOK_AGAIN };

interface Kind {
  readonly id: ProblemId;
  readonly title: string;
  /** The words before the finding. */
  readonly lead: string;
  readonly find: (host: Host) => string | undefined;
  readonly step: RepairStep;
}

const KINDS: readonly Kind[] = [
  {
    id: 'offsite-copy-lost',
    title: 'An off-site copy is lost',
    lead: 'In the off-site store,',
    find: ({ backups }) => backups?.lostCopy,
    step: MENDS,
  },
  {
    id: 'log-hole',
    title: 'The off-site log has a hole',
    lead: 'In the off-site store,',
    find: ({ backups }) => backups?.holeInStore,
    step: MENDS,
  },
  {
    id: 'log-hole',
    title: 'The log of a host has a hole',
    lead: 'On HOST,',
    find: ({ backups }) => backups?.holeOnHost,
    step: MENDS,
  },
  {
    id: 'backups-unchecked',
    title: 'It is unknown whether a recovery would work',
    lead: 'HOST cannot check the backups:',
    // A failed upload has the same cause, and a problem of its own.
    find: ({ backups, log }) => (log?.uploadProblem === undefined ? backups?.unchecked : undefined),
    step: FIX,
  },
  {
    id: 'log-no-replay',
    title: 'The log cannot be replayed',
    lead: 'A recovery on HOST could only use a snapshot:',
    find: ({ backups }) => backups?.noReplay,
    step: FIX,
  },
  {
    id: 'log-window-cut',
    title: 'The log is shorter than its window',
    lead: 'On HOST,',
    find: ({ log }) => log?.cut && windowCutText(log.cut),
    step: {
      what: 'Stop the client that writes too much, give the log that space, or lower `snapshots.log.windowHours`. Reload the agents after a change',
    },
  },
];

/** Returns what the check of the backups has found, once for all hosts. Pure. */
export function backupProblems(hosts: readonly Host[]): KnownProblem[] {
  return KINDS.flatMap(({ id, title, lead, find, step }): KnownProblem[] => {
    const reporting = hosts.filter((host) => find(host) !== undefined);
    const [first] = reporting;
    if (first === undefined) return [];
    const found = `${lead.replace('HOST', first.agent)} ${find(first) ?? ''}`;
    return [{ id, severity: 'warning', title, found, hosts: agentsOf(reporting), steps: [step] }];
  });
}

export function windowCutText({ by, until, limitBytes, neededBytes }: WindowCut): string {
  const inMiB = (bytes: number): number => Math.ceil(bytes / 2 ** 20);
  const cause =
    by === 'size'
      ? `the size limit \`snapshots.log.maxSizeMiB: ${inMiB(limitBytes)}\``
      : 'a lack of disk space';
  return `${cause} removed the log up to ${momentText(Date.parse(until))}. At that rate of writes, \`windowHours\` needs ${inMiB(neededBytes)} MiB`;
}

/** With the others, the backups still hold the one true data, at least as snapshots. */
const ABOUT_BACKUPS =
  /^(log-(?!stays-on-hosts)|offsite-|backups-|history-|fork|two-|members-|restore-|alarm-corrupt)/;

/** Says whether a recovery would work now. `copyProblem`: why the last upload of a copy failed. */
export function judgeRecovery(
  { atRisk, backups }: Pick<HostVitals, 'atRisk' | 'backups'>,
  problems: readonly KnownProblem[],
  copyProblem: string | undefined,
): RecoveryVerdict {
  const checkedAt = backups?.checkedAt;
  const why =
    problems.find(({ id }) => ABOUT_BACKUPS.test(id))?.title ??
    (copyProblem && `The upload of a copy fails: ${copyProblem.slice(0, 2048)}`) ??
    (checkedAt === undefined ? 'The backups were not checked yet' : excessText(atRisk));
  return { passed: why === undefined, why, checkedAt };
}

function excessText(atRisk: AtRisk = { what: 'unknown' }): string | undefined {
  const { what, seconds = Infinity, limitSeconds = 0 } = atRisk;
  if (what === 'unknown') return 'It is unknown what the off-site store lacks';
  if (what === 'everything') return 'There is no off-site copy';
  return seconds > limitSeconds ? `The off-site store lacks ${riskText(atRisk)}` : undefined;
}
