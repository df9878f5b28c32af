import { undatedKind } from '../../../backup/catalog/ranking/dates.ts';
import { openVerifier, type FileVerification } from '../../../backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import type { PageFile } from '../../../etcd/bbolt/page-file.ts';
import { readMembership } from '../../../etcd/mvcc/buckets/membership.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import { largestPrefixes } from '../../../etcd/mvcc/live-keys/largest-prefixes.ts';
import type { PrefixSize } from '../../../etcd/mvcc/live-keys/prefix-sizes.ts';
import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import { exitStatusOfError } from '../../exit-status.ts';
import type { Session } from '../../session.ts';
import type { Paint } from '../../terminal/colour.ts';
import { formatFields, formatTable, indent } from '../../terminal/table.ts';
import { formatTaken } from '../../terminal/times.ts';
import { lookInto, type OpenSnapshot } from '../choose/open-snapshot.ts';
import { inspectObjects, objectLines, type ObjectsInput } from './inspect-objects.ts';
import {
  inspection,
  type TopPrefix,
  type TopPrefixes,
  type TopInput,
  type Inspection,
} from './inspection.ts';

/**
 * `lifeboat snapshot inspect`: prints all facts and all problems of a snapshot.
 *
 * @returns 0, or the status of `SNAPSHOT_DAMAGED` when there are findings.
 * @throws {AgentError} what `lookInto` throws; `SNAPSHOT_NOT_A_DATABASE` or `SNAPSHOT_DAMAGED` when the file is unreadable.
 */
export async function inspectSnapshot(
  session: Session,
  which: string,
  { top, objects }: { readonly top: TopInput | undefined; readonly objects: ObjectsInput },
): Promise<number> {
  return await lookInto(session, [which], async ([snapshot], signal) => {
    if (snapshot === undefined) return 0;
    const verification = await verify(session, snapshot, signal);
    if (verification.keyspace instanceof AgentError) throw verification.keyspace;
    const { keyspace, bytes } = verification;
    const isSound = keyspace.findingCount === 0;
    const facts = inspection(
      snapshot,
      { bytes, keyspace },
      isSound ? readMembership(snapshot.file) : undefined,
    );
    const largest = top && isSound ? { top: await topOf(snapshot.file, top, signal) } : {};
    const counted = isSound ? await inspectObjects(snapshot.file, objects, signal) : {};
    const nowMs = session.surroundings.clock.now();
    session.print({ ...facts, ...largest, ...counted }, (shown, paint) => inspectText(shown, nowMs, paint));
    return facts.findingCount === 0 ? 0 : exitStatusOfError('SNAPSHOT_DAMAGED');
  });
}

async function verify(
  session: Session,
  { path, name, file }: OpenSnapshot,
  signal: AbortSignal,
): Promise<FileVerification> {
  const display = session.openProgress();
  const totalBytes = file.sizeBytes;
  try {
    return await openVerifier(session.surroundings.threadProgram).verifyFile(path, {
      signal,
      withStatus: true,
      onBytes: (bytes) => display?.show({ phase: `reading ${name}`, bytes, totalBytes }),
    });
  } finally {
    display?.clear();
  }
}

async function topOf(file: PageFile, input: TopInput, signal: AbortSignal): Promise<TopPrefixes> {
  const { byBytes, byRevisions, ...missing } = await largestPrefixes(file, input, signal);
  return {
    depth: input.depth,
    byBytes: byBytes.map(prefixDocument),
    byRevisions: byRevisions.map(prefixDocument),
    ...missing,
  };
}

function prefixDocument({ prefix, ...sums }: PrefixSize): TopPrefix {
  return { prefix: keyText(prefix), prefixBase64: prefix.toString('base64'), ...sums };
}

const FINDINGS_SHOWN = 20;
const LEASES_COUNTED = 100_000;

function inspectText(shown: Inspection, nowMs: number, paint: Paint): string[] {
  return [
    shown.name,
    ...indent(formatFields([...fileFields(shown, nowMs), ...keyFields(shown), ...clusterFields(shown)])),
    ...memberLines(shown),
    ...objectLines(shown),
    ...(shown.top === undefined ? [] : prefixLines(shown.top)),
    ...findingLines(shown, paint),
  ];
}

type Fields = (readonly [string, string | undefined])[];

function fileFields(shown: Inspection, nowMs: number): Fields {
  const { path, manifest, manifestProblem, sizeBytes, inUseBytes, freeBytes, pagesFree, pageSizeBytes } =
    shown;
  return [
    ['path', path],
    ['taken', manifest && formatTaken({ ...manifest, kind: undatedKind(manifest) }, nowMs)],
    ['kind', manifest && `${manifest.kind}, by ${manifest.method}, ${manifest.grade}`],
    ['manifest', manifestProblem === undefined ? undefined : `unreadable: ${plainText(manifestProblem)}`],
    [
      'size',
      `${formatBytes(sizeBytes)}, ${formatBytes(inUseBytes)} in use, ${formatBytes(freeBytes)} free (${formatCount(pagesFree)} pages of ${formatBytes(pageSizeBytes)})`,
    ],
    ['sha256', shown.sha256],
    ['trailer', TRAILER_TEXTS[shown.trailer]],
  ];
}

const TRAILER_TEXTS = {
  fits: 'matches',
  differs: 'DOES NOT MATCH the content',
  absent: 'none: a copied database has no hash',
} as const;

function keyFields(shown: Inspection): Fields {
  const { revision, compactRevision = -1, keyCount, revisionCount, tombstoneCount = 0 } = shown;
  const { hashKv, statusHash, statusTotalKeys } = shown;
  const compacted =
    compactRevision < 0 ? 'never compacted' : `compacted up to ${formatCount(compactRevision)}`;
  return [
    ['revision', revision === undefined ? undefined : `${formatCount(revision)}, ${compacted}`],
    [
      'keys',
      keyCount === undefined || revisionCount === undefined
        ? undefined
        : `${formatCount(keyCount)}, ${formatCount(revisionCount)} revisions, including ${formatCount(tombstoneCount)} deletions`,
    ],
    ['hashkv', hashKv && `${hashKv.hash} at revision ${formatCount(hashKv.revision)}`],
    [
      'status',
      statusTotalKeys &&
        `hash ${(statusHash ?? 0).toString(16)}, total keys ${formatCount(statusTotalKeys.etcd36)} (etcdctl 3.4 and 3.5: ${formatCount(statusTotalKeys.etcd34)})`,
    ],
  ];
}

function clusterFields(shown: Inspection): Fields {
  const { leaseCount, auth, alarms, clusterVersion, storageVersion, downgrade, manifest } = shown;
  return [
    ['leases', leaseCount === undefined ? undefined : leasesText(leaseCount)],
    ['auth', auth && authText(auth)],
    [
      'alarms',
      alarms && (alarms.map(({ alarm, memberId }) => `${alarm} on ${memberId}`).join(', ') || 'none'),
    ],
    ['cluster', manifest?.clusterId],
    ['version', clusterVersion && `${clusterVersion} (cluster version)`],
    ['storage', storageVersion],
    ['downgrade', downgrade?.enabled === true ? `to ${plainText(downgrade.targetVersion)}` : undefined],
    ['applied', appliedText(shown)],
  ];
}

function authText({ enabled, users, roles, revision }: AuthState): string {
  const state = enabled ? 'on' : 'off';
  if (users + roles === 0) return state;
  return `${state}, ${formatCount(users)} user(s), ${formatCount(roles)} role(s), auth revision ${formatCount(revision)}`;
}

function leasesText(count: number): string {
  return count === LEASES_COUNTED ? `${formatCount(count)} or more` : formatCount(count);
}

function appliedText({ consistentIndex, term }: Inspection): string | undefined {
  if (consistentIndex === undefined) return undefined;
  return `index ${formatCount(consistentIndex)}${term === undefined ? '' : `, term ${formatCount(term)}`} of the log`;
}

const MEMBER_COLUMNS = [
  { header: 'MEMBER' },
  { header: 'NAME' },
  { header: 'PEER AND CLIENT URLS', isText: true },
];

function memberLines({ members = [], removedMemberIds = [] }: Inspection): string[] {
  const rows = members.map(({ id, name, peerUrls, clientUrls, isLearner }) => [
    isLearner ? `${id} (learner)` : id,
    plainText(name) || '-',
    plainText([...peerUrls, ...clientUrls].join(' ')) || '-',
  ]);
  return [
    ...(rows.length === 0 ? [] : ['', ...formatTable(MEMBER_COLUMNS, rows)]),
    ...(removedMemberIds.length === 0 ? [] : [`removed: ${removedMemberIds.join(', ')}`]),
  ];
}

function findingLines({ findings, findingCount }: Inspection, paint: Paint): string[] {
  if (findingCount === 0) return ['', paint('green', 'valid: no problems found')];
  const shown = findings.slice(0, FINDINGS_SHOWN);
  const more = findingCount - shown.length;
  return [
    '',
    paint(
      'red',
      `${formatCount(findingCount)} problem${findingCount === 1 ? '' : 's'}: do not restore this snapshot`,
    ),
    ...indent(
      formatTable(
        [{ header: 'KIND' }, { header: 'FOUND' }],
        shown.map(({ kind, message }) => [kind, plainText(message)]),
      ),
    ),
    ...(more > 0 ? [`  and ${formatCount(more)} more (-o json lists the first 1,000)`] : []),
  ];
}

/** Escapes control characters from the file, which could change the terminal. */
function plainText(text: string): string {
  return keyText(Buffer.from(text));
}

const COLUMNS = [
  { header: 'PREFIX' },
  { header: 'BYTES', align: 'right' },
  { header: 'REVISIONS', align: 'right' },
] as const;

/** Formats both lists of the largest prefixes. */
function prefixLines({ byBytes, byRevisions, missingBytes, missingRevisions }: TopPrefixes): string[] {
  const isExact = missingRevisions === 0;
  return [
    '',
    'largest prefixes by bytes',
    ...formatTable(COLUMNS, byBytes.map(row)),
    '',
    'largest prefixes by revisions',
    ...formatTable(COLUMNS, byRevisions.map(row)),
    ...(isExact
      ? []
      : [
          `too many prefixes for exact counts: each can have up to ${formatBytes(missingBytes)} and ${formatCount(missingRevisions)} revisions more`,
        ]),
  ];
}

function row({ prefix, bytes, revisions }: TopPrefix): string[] {
  return [prefix === '' ? '(no slash)' : prefix, formatBytes(bytes), formatCount(revisions)];
}
