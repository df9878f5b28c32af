import { levelOf, rankProblems } from '../../agent/page/level.ts';
import type { ClusterStatus, HostSummary } from '../../formats/status/cluster-status.ts';
import { BY_HAND_TEXT } from '../../health/advice/commands/commands.ts';
import { proofText } from '../../health/advice/problems/proof-problems.ts';
import { describeHosts, type HostDescription } from '../../health/assessment/overview/describe-cluster.ts';
import { fillTimeline } from '../../health/assessment/overview/timeline.ts';
import type { Paint } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { formatTable, indent } from '../terminal/table.ts';
import { problemLines } from './problem-text.ts';

const COLUMNS = [
  { header: 'HOST' },
  { header: 'MEMBER' },
  { header: 'REVISION', align: 'right' },
  { header: 'VERIFIED' },
  { header: 'BOOTED' },
  { header: 'OFF-SITE' },
  { header: 'RELEASE' },
] as const;

const COLOURS = { ok: 'green', warning: 'yellow', down: 'red', unknown: 'yellow', busy: 'yellow' } as const;

/** Formats the state of the cluster: what works, what would be lost, each host, and the next command. */
export function clusterStatusText(status: ClusterStatus, paint: Paint): string[] {
  const rows = describeHosts(status, Date.parse(status.at)).map((host) => hostRow(host, paint));
  return [
    paint(COLOURS[levelOf(status)], status.headline),
    ...(status.doubt === undefined ? [] : [status.doubt]),
    status.offsite,
    ...proofLines(status),
    ...(status.restoresByHand === true ? [`Backups only, so ${BY_HAND_TEXT}.`] : []),
    '',
    ...formatTable(COLUMNS, rows),
    '',
    dayText(status),
    ...adviceText(status, paint),
  ];
}

export function proofLines({
  hosts,
}: {
  readonly hosts: readonly Pick<HostSummary, 'agent' | 'proof'>[];
}): string[] {
  return hosts.flatMap(({ agent, proof }) => (proof && proofText(agent, proof)) ?? []);
}

function hostRow(
  { agent, member, revision, verified, booted, offsite, release }: HostDescription,
  paint: Paint,
): string[] {
  // Short cells, so that the table fits 80 columns.
  const ages = [verified, booted, offsite].map((age) => age.replace(/ ago$/, ''));
  const isGood = ['leader', 'follower', 'learner'].includes(member);
  return [agent, isGood ? member : paint('red', member), revision, ...ages, release];
}

/** Formats one character for each of the last 24 hours. */
function dayText({ timeline, at }: ClusterStatus): string {
  const hours = fillTimeline(timeline, { hours: 1, count: 24 }, Date.parse(at)).map(
    ({ restores, failed, snapshots }) => (restores > 0 ? 'R' : failed > 0 ? 'x' : snapshots > 0 ? '.' : ' '),
  );
  const groups = hours.join('').match(/.{4}/g) ?? [];
  return `last 24 h  |${groups.join('|')}|  . snapshot  x failed  R restore`;
}

/** Formats the problems and what to do next, for the end of `lifeboat status`. Starts with an empty line. */
export function adviceText(status: ClusterStatus, paint: Paint): string[] {
  const { first, later } = rankProblems(status);
  const proposals = status.proposals.filter(
    ({ action, command }) => action !== 'nothing' || command !== undefined,
  );
  return [...problemLines(first, paint), ...nextText(proposals, paint), ...problemLines(later, paint)];
}

function nextText(proposals: ClusterStatus['proposals'], paint: Paint): string[] {
  if (proposals.length === 0) return [];
  return [
    '',
    paint('bold', 'next'),
    ...indent(
      proposals.flatMap(({ what, loss, command }) => [
        loss === 'nothing' ? what : `${what}. Loses ${loss}`,
        ...(command === undefined ? [] : commandLines([command], paint, '  → ')),
      ]),
    ),
  ];
}
