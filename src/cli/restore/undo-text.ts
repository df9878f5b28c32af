import { formatTime } from '../../base/text/moment-text.ts';
import { shownHash } from '../../base/text/shown-hash.ts';
import { formatCount } from '../../base/text/units.ts';
import type { UndoHost, UndoPlan } from '../../formats/recovery/plan.ts';
import { memberHosts } from '../../recovery/restore/operation/expected-cluster.ts';
import { layoutOf } from '../../recovery/restore/operation/layout.ts';
import type { Paint } from '../terminal/colour.ts';
import { formatFields, formatTable, indent } from '../terminal/table.ts';
import { describeLoss } from './plan-loss.ts';
import { deadHost, section, toleranceText, warningLines } from './plan-sections.ts';

/** Formats the plan of an undo for `--verbose`, with all decisions and all unknown facts. */
export function undoPlanText(plan: UndoPlan, paint: Paint): string[] {
  const { decided, measured, hash } = plan;
  return [
    paint('bold', `Undo plan ${shownHash(hash)}`),
    ...indent(
      formatFields([
        ['operation', decided.operation],
        ['created', formatTime(measured.at)],
        ['coordinator', decided.coordinator],
        ['cluster now', `${decided.supersedes.clusterId}: ${QUORUM[measured.quorum]}`],
      ]),
    ),
    ...section(paint, 'Data to return to', sourceLines(plan)),
    ...section(paint, 'What will be lost', describeLoss(plan)),
    ...section(paint, `Hosts (${decided.hosts.length})`, hostLines(plan, paint)),
    ...section(paint, 'The cluster afterwards', clusterLines(plan)),
    ...warningLines(plan, paint),
  ];
}

const QUORUM = {
  alive: 'has quorum; this undo stops it',
  unknown: 'may have quorum; this undo stops it',
  lost: 'lost quorum',
  none: 'no member is running',
} as const;

function sourceLines({ decided }: UndoPlan): string[] {
  const { undoes, returnsTo } = decided;
  return formatFields([
    ['data', `set aside by restore ${undoes.operation}, which finished at ${formatTime(undoes.finishedAt)}`],
    ['cluster', returnsTo.clusterId],
    ['revision', `${formatCount(returnsTo.revision)}, the revision of its most advanced member`],
  ]);
}

const COLUMNS = [
  { header: 'AGENT' },
  { header: 'FOUND' },
  { header: 'REVISION', align: 'right' },
  { header: 'WILL' },
] as const;

export const WILL = {
  swap: 'return to the old data',
  keep: 'keep its data, and rejoin later',
  vacate: 'have no member',
} as const;

function hostLines(plan: UndoPlan, paint: Paint): string[] {
  const { decided, measured } = plan;
  const rows = decided.hosts.map((host) => {
    const now = measured.hosts.find(({ agent }) => agent === host.agent)?.revision;
    const revision = now === undefined ? 'unknown' : formatCount(now);
    return [host.agent, host.found, revision, WILL[host.action]];
  });
  const details = decided.hosts.flatMap((host) => [
    '',
    paint('bold', host.agent),
    ...indent(formatFields(hostFields(plan, host))),
  ]);
  return [...formatTable(COLUMNS, rows), ...details];
}

function versionOf({ etcdVersion = 'unknown' }: UndoHost): string {
  return etcdVersion;
}

function hostFields({ decided }: UndoPlan, host: UndoHost): (readonly [string, string | undefined])[] {
  const { member, stagedMember, setAsideMember, wal } = layoutOf(host, decided);
  const isGone = host.action !== 'keep' && host.found !== 'absent';
  return [
    ['member', host.memberName],
    ['etcd', versionOf(host)],
    ['returns to', host.action === 'swap' ? `${stagedMember}, as ${member}` : undefined],
    ['WAL', host.action === 'swap' && wal !== undefined ? `${wal.staged}, in ${wal.dir}` : undefined],
    ['revision', host.action === 'swap' ? formatCount(host.revision) : undefined],
    ['why', host.action === 'swap' ? undefined : host.why],
    ['current data', isGone ? `kept as ${setAsideMember}` : undefined],
    ['current WAL', isGone && wal !== undefined ? `kept as ${wal.setAside}` : undefined],
  ];
}

function clusterLines({ decided, measured }: UndoPlan): string[] {
  const { returnsTo, without, alarms, strangerUrls } = decided;
  const { faultTolerance } = measured;
  const serving = memberHosts(decided).length;
  return formatFields([
    ['id', returnsTo.clusterId],
    [
      'members',
      `${returnsTo.members.length}, of which ${serving} start at once; ${toleranceText(faultTolerance)} of these`,
    ],
    ['replaces', `cluster ${decided.supersedes.clusterId}`],
    ...without.map((dead) => ['without', deadHost(dead)] as const),
    ['refused if', strangerUrls.length === 0 ? undefined : `${strangerUrls.join(' or ')} responds`],
    ...alarms.carried.map(
      ({ memberId, alarm }) => ['alarm', `${alarm} on member ${memberId}, from the old data`] as const,
    ),
  ]);
}
