import { join } from 'node:path';
import { shellCommand, shellWord } from '../../../base/text/shell-word.ts';
import { memberDirOf } from '../../../etcd/data-directory/paths.ts';
import type { NextStartFacts } from '../../../formats/recovery/messages.ts';
import type { PlanDecision, PlanHost, PlanMeasurement, StepByHand } from '../../../formats/recovery/plan.ts';
import { isAtLeast, parseRelease } from '../../../host/discovery/programs/etcd-release.ts';

type Starts = ReadonlyMap<string, NextStartFacts | undefined>;

/** Returns etcd's own procedure for a plan, if one of its agents may not stop etcd. Pure. */
export function stepsByHand(decided: PlanDecision, starts: Starts): PlanMeasurement['byHand'] {
  const because = [...starts].flatMap(([agent, start]) => (start?.byHand === undefined ? [] : [agent]));
  if (because.length === 0) return undefined;
  const {
    snapshot,
    holders: [holder = ''],
    hosts,
    coordinator,
    alarms,
  } = decided;
  const file = `/root/${snapshot.id}.db`;
  const say = (what: string): StepByHand => ({ what, commands: [] });
  const steps: StepByHand[] = [
    { host: holder, what: 'export the snapshot', commands: exportCommands(decided, file) },
    ...(hosts.length > 1 ? [say(`copy ${file} from ${holder} to the same path on the other hosts`)] : []),
    ...hosts.map((host) => ({
      host: host.agent,
      what: "prepare the new data with the tool from etcd's release archive",
      commands: prepareCommands(decided, { ...host, owner: starts.get(host.agent)?.byHand?.owner }, file),
    })),
    say('stop etcd on all hosts, and keep it stopped. With Kubernetes, stop all API servers first'),
    ...hosts.map((host) => ({
      host: host.agent,
      what: 'put the new data in place, and keep the old',
      commands: swapCommands(decided, host),
    })),
    say('start etcd on all hosts'),
    ...(alarms.action === 'disarm' ? [say('run `etcdctl alarm disarm`')] : []),
    ...(decided.revisions?.action === 'bump' && !canRaise(decided) ? [say(NOT_RAISED)] : []),
    {
      host: coordinator,
      what: 'accept the new history, when etcd has quorum',
      commands: ['lifeboat history accept'],
    },
  ];
  return { because, steps, raisesRevision: decided.revisions?.action === 'bump' && canRaise(decided) };
}

const NOT_RAISED =
  'restart all clients of etcd. The revision goes back, because the tool cannot raise it before etcd 3.4.27 and 3.5.10, or its version is unknown';

/** All members must get the same revision. */
function canRaise({ hosts }: PlanDecision): boolean {
  return hosts.every(({ etcdVersion = '' }) => {
    const release = parseRelease(etcdVersion);
    return (
      release !== undefined && (isAtLeast(release, 3, 6) || release.patch >= (release.minor === 5 ? 10 : 27))
    );
  });
}

function exportCommands({ snapshot: { id }, testRestore }: PlanDecision, file: string): string[] {
  const test = testRestore?.action === 'run' ? [['test-restore', id]] : [];
  return [...test, ['export', id, file]].map((words) => shellCommand(['lifeboat', 'snapshot', ...words]));
}

function stagingOf({ operation }: PlanDecision, { dataDir }: PlanHost): string {
  return join(dataDir, `new-${operation}`);
}

function prepareCommands(
  decided: PlanDecision,
  host: PlanHost & { readonly owner: string | undefined },
  file: string,
): string[] {
  const { snapshot, hosts, clusterToken, revisions } = decided;
  const members = hosts.flatMap(({ memberName, peerUrls }) => peerUrls.map((url) => `${memberName}=${url}`));
  const staging = stagingOf(decided, host);
  const restore = [
    ...[host.etcdVersion?.startsWith('3.4.') === true ? 'etcdctl' : 'etcdutl', 'snapshot', 'restore', file],
    ...[
      `--data-dir=${staging}`,
      `--name=${host.memberName}`,
      `--initial-advertise-peer-urls=${host.peerUrls.join(',')}`,
    ],
    ...[`--initial-cluster=${members.join(',')}`, `--initial-cluster-token=${clusterToken}`],
    ...(revisions?.action === 'bump' && canRaise(decided)
      ? [`--bump-revision=${revisions.by}`, '--mark-compacted']
      : []),
    ...(snapshot.hasTrailer ? [] : ['--skip-hash-check']),
  ];
  // The tool creates a missing data directory for root.
  const owned = host.found === 'absent' ? host.dataDir : staging;
  return [
    `echo ${shellWord(`${snapshot.sha256} ${file}`)} | sha256sum --check`,
    shellCommand(restore),
    shellCommand(['chown', '-R', host.owner ?? `--reference=${host.dataDir}`, owned]),
  ];
}

function swapCommands(decided: PlanDecision, host: PlanHost): string[] {
  const [member, staging] = [shellWord(memberDirOf(host.dataDir)), shellWord(stagingOf(decided, host))];
  const old = `before-${decided.operation}`;
  const ofMember = [
    `test ! -e ${member} || mv -T ${member} ${member}.${old}`,
    `mv -T ${staging}/member ${member} && rmdir ${staging}`,
  ];
  if (host.walDir === undefined) return ofMember;
  const wal = shellWord(host.walDir);
  return [
    ...ofMember,
    `mkdir -p ${wal}/wal.${old} && find ${wal}/ -maxdepth 1 -type f -exec mv -t ${wal}/wal.${old} {} +`,
    `mv ${member}/wal/* ${wal}/ && rmdir ${member}/wal && chown --reference=${member} ${wal}`,
  ];
}
