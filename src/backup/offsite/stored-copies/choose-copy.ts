import { AgentError } from '../../../base/errors/agent-error.ts';
import { compareHistories } from '../../../formats/cluster/history.ts';
import { disputeOf, isDisputed } from '../../../formats/snapshot/snapshot-dispute.ts';
import { isSnapshotId, type SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { commandText, type NextCommand } from '../../../formats/status/next-command.ts';
import {
  corruptionTest,
  onlyDisputed,
  type Alarms,
  type DoubtOf,
} from '../../catalog/ranking/find-latest.ts';
import { hasAllOf } from '../../catalog/ranking/state-beside-keys.ts';
import { isSameButForEnding } from '../../catalog/storage/snapshot-id.ts';
import type { UnusableSnapshot } from '../../catalog/storage/unusable-snapshots.ts';
import { mustChooseText } from '../../histories/choice-text.ts';
import { chooseHistory, type HistoryChoice, type HistoryWish } from '../../histories/choose-history.ts';
import { mapHistories, type KnownStore } from '../../histories/map-histories.ts';
import { isForRecipients } from '../store/copy-recipients.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';
import { writerOf } from './clusters-in-store.ts';
import { isTrusted, isUsable, type OffsiteCopies } from './list-copies.ts';

/** What the asking host knows. A recovery kit has only the first two. */
type Chooser = Pick<OffsiteContext, 'lineage' | 'recipients' | 'records'> & {
  readonly claim?: Pick<OffsiteContext['claim'], 'file'>;
  /** See `readAlarms`. */
  readonly alarms?: Alarms | undefined;
};

type Listed = Pick<OffsiteCopies, 'copies' | 'unusable' | 'pieces'>;

/** Returns the usable copies, as the map of histories needs them. */
export function storeFactsOf(
  { copies }: Pick<Listed, 'copies'>,
  chooser: Pick<Chooser, 'claim' | 'alarms' | 'records'>,
): KnownStore {
  const doubtOf = doubtAmong(copies, chooser);
  const usable = copies.filter((copy) => isUsable(copy) && doubtOf(copy.manifest) === undefined);
  return {
    copies: usable.map((copy) => ({
      manifest: copy.manifest,
      storedAtMs: copy.storedAtMs,
      writerId: writerOf(copy),
    })),
    claim: chooser.claim?.file,
  };
}

function doubtAmong(
  copies: Listed['copies'],
  { alarms, records }: Pick<Chooser, 'alarms' | 'records'>,
): DoubtOf {
  const trusted = copies.filter((copy) => isTrusted(copy) && copy.isFutureDated !== true);
  return corruptionTest(
    trusted.map(({ manifest }) => manifest),
    alarms,
    records?.(),
  );
}

/** Chooses among the histories in the store alone. */
export function chooseInStore(
  { pieces = [], ...listed }: Pick<Listed, 'copies' | 'pieces'>,
  chooser: Chooser,
  by: HistoryWish['by'],
): HistoryChoice {
  const { lineage, records } = chooser;
  const store = storeFactsOf(listed, chooser);
  const map = mapHistories({ snapshots: [], pieces, lineage, records: records?.(), store });
  return chooseHistory(map, { by, mayBeForeign: true });
}

/**
 * Returns the copy that `latest` means, and the choice that led to it.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `FORMAT_TOO_NEW`
 */
export function findLatestCopy(
  listed: Listed,
  chooser: Chooser,
): { readonly manifest: OffsiteCopy['manifest']; readonly choice: HistoryChoice } {
  const choice = chooseInStore(listed, chooser, 'latest');
  const { chosen, mustChoose } = choice;
  if (mustChoose.length > 0)
    throw new AgentError(
      'SNAPSHOT_UNKNOWN',
      mustChooseText(choice, ({ snapshot }) => fetchCommand(snapshot.id)),
    );
  const own = listed.copies.filter(({ manifest }) => chosen?.history.snapshots.includes(manifest));
  const best = own.find(({ manifest }) => manifest === chosen?.snapshot);
  if (best === undefined) refuseLatest(listed, doubtAmong(listed.copies, chooser));
  return { manifest: preferRecipients(best, own, chooser.recipients).manifest, choice };
}

/** After a change of the keys or of the included files, the same data has several copies. */
function preferRecipients(
  best: OffsiteCopy,
  usable: readonly OffsiteCopy[],
  recipients: readonly string[],
): OffsiteCopy {
  const isEqual = ({ manifest }: OffsiteCopy): boolean => hasAllDataOf(manifest, best.manifest);
  const equal = [best, ...usable].filter((copy) => isEqual(copy) && isForRecipients(copy, recipients));
  const [withNewestFiles] = equal
    .filter(({ files }) => files !== undefined)
    .sort((a, b) => Date.parse(b.manifest.takenAt) - Date.parse(a.manifest.takenAt));
  return withNewestFiles ?? equal[0] ?? best;
}

/** Whether a restore of the copy gives all that a restore of the snapshot gives. */
export function hasAllDataOf(copy: SnapshotManifest, snapshot: SnapshotManifest): boolean {
  if (copy.sha256 === snapshot.sha256 && isSameButForEnding(copy.id, snapshot.id)) return true;
  // The cluster of an imported file is unknown.
  const isSameCluster = copy.clusterId !== undefined && copy.clusterId === snapshot.clusterId;
  // New hosts learn only from a copy that the operator has given up a history.
  const hasChoice = (snapshot.history?.replaces ?? []).every((id) => copy.history?.replaces?.includes(id));
  return (
    isSameCluster && hasChoice && compareHistories(copy, snapshot) !== 'other' && hasAllOf(copy, snapshot)
  );
}

function refuseLatest({ copies, unusable }: Listed, doubtOf: DoubtOf): never {
  const newer = unusable.find(({ state }) => state === 'newer');
  if (newer !== undefined) refuseUnusable(unusable, newer.id);
  const trusted = copies.filter(isTrusted);
  const disputed = trusted.find(
    ({ manifest }) => (disputeOf(manifest) ?? doubtOf(manifest)) !== undefined,
  )?.manifest;
  const future = trusted.find(({ isFutureDated }) => isFutureDated)?.manifest;
  const refuse = (found: string, id: string): AgentError =>
    new AgentError('SNAPSHOT_UNKNOWN', `${found}. To fetch it anyway: \`${commandText(fetchCommand(id))}\``);
  if (disputed !== undefined)
    throw refuse(
      onlyDisputed(disputed, 'usable copies', disputeOf(disputed) ?? doubtOf(disputed)),
      disputed.id,
    );
  if (future !== undefined)
    throw refuse(`the best copy is dated in the future (${future.takenAt})`, future.id);
  const found = `none of the ${copies.length + unusable.length} copies is whole, verified and signed by a host of this cluster. \`lifeboat snapshot list --offsite\` shows why`;
  throw new AgentError('SNAPSHOT_UNKNOWN', found);
}

export function fetchCommand(id: string): NextCommand {
  return { name: 'snapshot fetch', arg: id, options: { '--identity-file': 'PATH' } };
}

/**
 * Returns the copy with this ID. Never one without a valid signature.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `COPY_UNSIGNED`, and the errors of `refuseUnusable`.
 */
export function chooseCopy(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  which: string,
): OffsiteCopy['manifest'] {
  const copy = copies.find(({ manifest }) => manifest.id === which);
  if (copy === undefined) {
    refuseUnusable(unusable, which);
    const unknown = `there is no copy of ${JSON.stringify(which.slice(0, 150))}`;
    throw new AgentError('SNAPSHOT_UNKNOWN', `${unknown}. List them: \`lifeboat snapshot list --offsite\``);
  }
  if (copy.signatureProblem === undefined) return copy.manifest;
  throw new AgentError('COPY_UNSIGNED', `the copy of ${which}: ${copy.signatureProblem}`);
}

/** Returns all that the list knows about the result of `findLatestCopy` or `chooseCopy`. */
export function listedCopy(
  { copies }: Pick<OffsiteCopies, 'copies'>,
  chosen: OffsiteCopy['manifest'],
): OffsiteCopy {
  const copy = copies.find(({ manifest }) => manifest === chosen);
  if (copy === undefined) throw new AgentError('INTERNAL', `${chosen.id} is not from this list`);
  return copy;
}

/** @throws {AgentError} `SNAPSHOT_DAMAGED` or `FORMAT_TOO_NEW` if the copy with this ID cannot be used. */
function refuseUnusable(unusable: OffsiteCopies['unusable'], id: string): void {
  const copy = unusable.find((each) => each.id === id);
  if (copy === undefined) return;
  const code = copy.state === 'newer' ? 'FORMAT_TOO_NEW' : 'SNAPSHOT_DAMAGED';
  throw new AgentError(code, `the copy of ${id}: ${copy.problem}`);
}

/**
 * Returns the ID of the newest copy that is unusable, disputed, dated in the future or not signed, if it is newer than this one. Its data may be newer,
 * too: the operator must know that `latest` is not the last copy that was stored.
 */
export function findNewerUnusable(
  { copies, unusable }: Pick<OffsiteCopies, 'copies' | 'unusable'>,
  latest: SnapshotManifest,
): string | undefined {
  const passedOver = copies
    .filter((copy) => !isTrusted(copy) || copy.isFutureDated === true || isDisputed(copy.manifest))
    .map(({ manifest }) => manifest.id);
  // IDs sort by time.
  return [...passedOver, ...unusable.map(({ id }) => id)]
    .filter((id) => isSnapshotId(id) && id > latest.id)
    .sort()
    .at(-1);
}

/** Returns the copies that the store lists, but does not give. They can be sound. */
export function unreadCopiesIn({ unusable }: Pick<OffsiteCopies, 'unusable'>): UnusableSnapshot[] {
  return unusable.filter(({ state }) => state === 'unreadable' || state === 'archived');
}

/** Returns the revision in the ID of a snapshot, or 0. */
export function revisionInId(id: string): number {
  return Number(/-r(\d+)-[0-9a-f]+$/.exec(id)?.[1] ?? 0);
}
