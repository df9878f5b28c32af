import { dueProposals, levelOf, rankProblems } from '../../agent/page/level.ts';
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
  { header: 'SNAPSHOT' },
  { header: 'TEST RESTORE' },
  { header: 'OFF-SITE' },
] as const;

const COLOURS = { ok: 'green', warning: 'yellow', down: 'red', unknown: 'yellow', busy: 'yellow' } as const;

/** Formats the state of the cluster: what works, what would be lost, each host, and the next command. */
export function clusterStatusText(status: ClusterStatus, paint: Paint, isVerbose = false): string[] {
  // Without quorum, the screen is for the way back.
  const isCalm = isVerbose || status.quorum === 'yes';
  return [
    paint(COLOURS[levelOf(status)], status.headline),
    ...(status.doubt === undefined ? [] : [status.doubt]),
    status.offsite,
    ...workLines(status),
    ...(status.restoresByHand === true ? [`Backups only, so ${BY_HAND_TEXT}.`] : []),
    '',
    ...hostTable(status, paint, isVerbose),
    ...(isVerbose ? status.silent.map(({ agent, message }) => `${agent}: ${message}`) : []),
    ...(isCalm ? ['', dayText(status)] : []),
    ...adviceText(status, paint),
  ];
}

/** Formats what the agents are doing, and how the comparison after a restore has ended. */
export function workLines({
  hosts,
  inProgress = [],
}: Pick<ClusterStatus, 'inProgress'> & {
  readonly hosts: readonly Pick<HostSummary, 'agent' | 'proof'>[];
}): string[] {
  const ofProofs = hosts.flatMap(({ agent, proof }) => (proof && proofText(agent, proof)) ?? []);
  return [...new Set([...inProgress, ...ofProofs])];
}

/** The releases matter only during an upgrade. */
function hostTable(status: ClusterStatus, paint: Paint, isVerbose: boolean): string[] {
  const hosts = describeHosts(status, Date.parse(status.at));
  const releases = new Set([...status.hosts, ...status.silent].flatMap(({ release }) => release ?? []));
  const columns = isVerbose || releases.size > 1 ? [...COLUMNS, { header: 'RELEASE' }] : COLUMNS;
  return formatTable(
    columns,
    hosts.map((host) => hostRow(host, paint)),
  );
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
  const proposals = dueProposals(status).filter(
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
        `- ${loss === 'nothing' ? what : `${what}. Loses ${loss}`}`,
        ...(command === undefined ? [] : commandLines([command], paint, '  → ')),
      ]),
    ),
  ];
}
