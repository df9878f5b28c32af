import { etcdOptions } from '../../../agent/parts/settings.ts';
import { shellCommand } from '../../../base/text/shell-word.ts';
import { formatBytes, formatCount } from '../../../base/text/units.ts';
import { connectEtcd } from '../../../etcd/client/client.ts';
import { idToHex } from '../../../etcd/client/grpc-calls/wire-numbers.ts';
import { findPrefixes, PAGES_SEARCHED } from '../../../etcd/kubernetes/find-prefixes.ts';
import { DEFAULT_PREFIX } from '../../../etcd/kubernetes/object-key.ts';
import { readKeyspaceFacts } from '../../../etcd/mvcc/buckets/keyspace-facts.ts';
import { rangeOfPrefix } from '../../../etcd/mvcc/changes/key-range.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import { diffKeys, type KeyDifference } from '../../../etcd/mvcc/live-keys/diff-keys.ts';
import type { LiveKey } from '../../../etcd/mvcc/live-keys/live-key.ts';
import { BUDGET_BYTES, liveKeys, type LiveKeysOptions } from '../../../etcd/mvcc/live-keys/live-keys.ts';
import { clusterKeys, presentRevision } from '../../../recovery/keys/cluster-keys.ts';
import type { Session } from '../../session.ts';
import { paintFor, type Paint } from '../../terminal/colour.ts';
import { writeLines } from '../../terminal/write-lines.ts';
import { keyFacts, keyFields } from '../choose/key-document.ts';
import { lookInto, showReading, type OpenSnapshot, type SnapshotReading } from '../choose/open-snapshot.ts';
import { selectObjects, type SelectedObjects } from '../choose/select-objects.ts';
import type { KeysInput } from './keys.ts';

/** Both snapshots share the memory budget. */
const SIDE_BYTES = BUDGET_BYTES / 2;

/** As in diff(1). */
const DIFFERENT_EXIT_STATUS = 1;

/**
 * `lifeboat snapshot diff`: prints one line for each added, removed or changed key, and one line with the counts.
 * Reads both sides key by key. Without a second snapshot, that side is the running cluster.
 *
 * @returns 0 when every key has the same value in both, 1 when not.
 */
export async function diffSnapshots(
  session: Session,
  words: readonly string[],
  { prefix, objects, scratchDirectory }: Omit<KeysInput, 'revision'>,
): Promise<number> {
  return await lookInto(session, words, async (snapshots, signal) => {
    const [before, after] = snapshots;
    if (before === undefined) return 0;
    const { filter, fieldsOf } = await selectObjects(snapshots, objects, signal);
    const ranges = prefix === undefined ? {} : { ranges: [rangeOfPrefix(prefix)] };
    const readings: SnapshotReading[] = [];
    const keysOf = (snapshot: OpenSnapshot): ReturnType<typeof liveKeys> => {
      const reading = showReading(session, snapshot);
      readings.push(reading);
      const options = {
        ...ranges,
        ...filter,
        ...reading,
        scratchDirectory,
        hashValues: true,
        budgetBytes: SIDE_BYTES,
      };
      return liveKeys(snapshot.file, options, signal);
    };
    using later =
      after === undefined
        ? await openCluster(session, { ...ranges, ...filter }, signal)
        : { side: sideOf(after), keys: keysOf(after), [Symbol.dispose]: () => undefined };
    const counts = { added: 0, removed: 0, changed: 0, rewritten: 0, same: 0 };
    try {
      const differences = diffKeys(keysOf(before), later.keys);
      await writeLines(lines(session, differences, counts, fieldsOf), session.surroundings);
    } finally {
      for (const reading of readings) reading.onRead();
    }
    sum(session, { before: sideOf(before), after: later.side, ...counts });
    if (prefix !== undefined && Object.values(counts).every((count) => count === 0))
      session.note([`warning: neither side has a key with the prefix ${keyText(prefix)}`]);
    if (counts.added + counts.removed + counts.changed === 0) return 0;
    if (after === undefined && objects === undefined)
      session.note(await wayBackLines(session, { before, prefix, counts }, signal));
    return DIFFERENT_EXIT_STATUS;
  });
}

interface Compared {
  readonly before: OpenSnapshot;
  readonly prefix: Buffer | undefined;
  readonly counts: DiffCounts;
}

/** Names the command that undoes the differences under a prefix in the running cluster. */
async function wayBackLines(
  session: Session,
  { before, prefix, counts }: Compared,
  signal: AbortSignal,
): Promise<string[]> {
  if (prefix === undefined) return [];
  const text = prefix.toString('latin1');
  // `--exact` refuses the keys of Kubernetes.
  const isExact = ![DEFAULT_PREFIX, ...(await findPrefixes(before.file, PAGES_SEARCHED, signal))].some(
    (each) => text.startsWith(each) || each.startsWith(text),
  );
  if (!isExact && counts.removed + counts.changed === 0) return [];
  const words = [before.name, '--prefix', keyText(prefix), isExact ? '--exact' : '--overwrite'];
  return [
    `To ${isExact ? 'undo these changes' : 'put the removed and changed keys back'} (it shows the keys, and asks first):`,
    `  ${session.commandPrefix} snapshot restore-keys ${shellCommand(words)}`,
  ];
}

async function openCluster(
  session: Session,
  { ranges = [rangeOfPrefix(Buffer.of())], only = () => true }: Pick<LiveKeysOptions, 'ranges' | 'only'>,
  signal: AbortSignal,
): Promise<{ readonly side: DiffSummary['after']; readonly keys: AsyncGenerator<LiveKey> } & Disposable> {
  const etcd = connectEtcd(etcdOptions(await session.readConfig()));
  const revision = await presentRevision(etcd, ranges, signal).catch((error: unknown) => {
    etcd.close();
    throw error;
  });
  async function* keys(): AsyncGenerator<LiveKey> {
    for await (const each of clusterKeys(etcd, { ranges, revision }, signal))
      if (only(each.key.toString('latin1'))) yield each;
  }
  return {
    side: { name: 'the running cluster', revision },
    keys: keys(),
    [Symbol.dispose]: etcd.close.bind(etcd),
  };
}

async function* lines(
  session: Session,
  differences: AsyncIterable<KeyDifference>,
  counts: Record<keyof DiffCounts, number>,
  fieldsOf: SelectedObjects['fieldsOf'],
): AsyncGenerator<string> {
  const paint = paintFor(session.surroundings.terminal.stdout);
  for await (const difference of differences) {
    counts[difference.kind] += 1;
    if (difference.kind === 'same') continue;
    if (session.isJson) yield JSON.stringify(differenceDocument(difference, fieldsOf));
    else if (difference.kind !== 'rewritten') yield differenceLine(difference, paint);
  }
}

interface DiffSummary extends DiffCounts {
  readonly before: ReturnType<typeof sideOf>;
  readonly after: Omit<ReturnType<typeof sideOf>, 'path'>;
}

function sum(session: Session, summary: DiffSummary): void {
  if (session.isJson) session.printJson({ kind: 'summary', ...summary });
  else session.printText([summaryLine(summary)]);
}

function sideOf({ name, path, file }: OpenSnapshot): {
  readonly name: string;
  readonly path: string;
  readonly revision: number;
} {
  return { name, path, revision: readKeyspaceFacts(file).revision };
}

type DiffCounts = Readonly<Record<KeyDifference['kind'], number>>;

type Shown = Exclude<KeyDifference, { readonly kind: 'same' }>;

/** `+ key  revision 7, 12 B`; `~` for a key that is in both. */
function differenceLine(difference: Shown, paint: Paint): string {
  switch (difference.kind) {
    case 'added':
      return paint('green', `+ ${keyText(difference.after.key)}  ${stateText(difference.after)}`);
    case 'removed':
      return paint('red', `- ${keyText(difference.before.key)}  ${stateText(difference.before)}`);
    case 'changed':
    case 'rewritten': {
      const { before, after } = difference;
      return paint('yellow', `~ ${keyText(after.key)}  ${changeText(before, after)}`);
    }
  }
}

function differenceDocument(difference: Shown, fieldsOf: SelectedObjects['fieldsOf']): object {
  const { kind } = difference;
  const key = kind === 'removed' ? difference.before.key : difference.after.key;
  return {
    kind,
    ...keyFields(key),
    ...(kind === 'added' ? {} : { before: stateDocument(difference.before) }),
    ...(kind === 'removed' ? {} : { after: stateDocument(difference.after) }),
    ...fieldsOf(key),
  };
}

function summaryLine(
  summary: DiffCounts & {
    readonly before: { readonly name: string; readonly revision: number };
    readonly after: { readonly name: string; readonly revision: number };
  },
): string {
  const { added, removed, changed, rewritten, same, before, after } = summary;
  const counts = [
    `${formatCount(added)} added`,
    `${formatCount(removed)} removed`,
    `${formatCount(changed)} changed`,
    `${formatCount(same + rewritten)} unchanged`,
  ].join(', ');
  const again = rewritten === 0 ? '' : ` (${formatCount(rewritten)} of them rewritten with the same value)`;
  return `${counts}${again}: from ${side(before)} to ${side(after)}`;
}

function side({ name, revision }: { readonly name: string; readonly revision: number }): string {
  return `${name} at revision ${formatCount(revision)}`;
}

function stateText({ modRevision, valueSizeBytes }: LiveKey): string {
  return `revision ${modRevision}, ${formatBytes(valueSizeBytes)}`;
}

function changeText(before: LiveKey, after: LiveKey): string {
  const leases =
    before.lease === after.lease ? '' : `, ${leaseText(before.lease)} → ${leaseText(after.lease)}`;
  const sizes = `${formatBytes(before.valueSizeBytes)} → ${formatBytes(after.valueSizeBytes)}`;
  return `revision ${before.modRevision} → ${after.modRevision}, ${sizes}${leases}`;
}

function leaseText(lease: bigint): string {
  return lease === 0n ? 'no lease' : `lease ${idToHex(lease)}`;
}

function stateDocument(key: LiveKey): object {
  return { ...keyFacts(key), valueSizeBytes: key.valueSizeBytes };
}
