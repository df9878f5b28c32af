import { revisionInId } from '../../backup/offsite/stored-copies/choose-copy.ts';
import { compareHistories } from '../../formats/cluster/history.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { hasDataOf } from '../../health/assessment/members/evidence.ts';
import { revisionAfter } from './choose-source.ts';
import type { ChosenSurvey } from './within-history.ts';

// Decides whether a source that could not be read can have newer writes than a point. Pure.

interface Circumstances {
  /** The operator named no point. */
  readonly isDefault: boolean;
  /** The cluster of this host has written to the store. Otherwise it can hold a lost cluster. */
  readonly ownsStore: boolean;
}

/** Returns a sentence for each source without which `reached` is not proven to be the newest point. */
export function findUnread(
  survey: ChosenSurvey,
  reached: SnapshotManifest,
  circumstances: Circumstances,
): string[] {
  const hasMember = hasMemberOf(survey, reached);
  // The plan compares the point with that member, and shows the loss.
  if (hasMember && circumstances.isDefault) return [];
  const storeName = survey.store.log?.reader.name;
  const { quorum } = survey.hosts.assessment;
  const isDown = !('value' in quorum && quorum.value) && reached.revision > 1;
  const hasPieces = survey.pieces.some((piece) => compareHistories(reached, piece) !== 'other');
  const knowsStore = (hasMember || hasPieces) && (circumstances.ownsStore || isDown);
  const silent = survey.silent.filter(
    ({ name, isOlder }) => !(isOlder ?? (name === storeName ? knowsStore : hasMember)),
  );
  return [
    ...silent.map(({ name, problem }) => `${name} can have newer writes, but was not read: ${problem}`),
    ...unreadFilesAfter(survey, reached)
      .slice(0, 1)
      .map((problem) => `newer writes are listed, but were not read: ${problem}`),
  ];
}

function unreadFilesAfter(survey: ChosenSurvey, reached: SnapshotManifest): string[] {
  const { failedReads, store } = survey;
  const pieces =
    store.log?.reader.unread.filter(({ revisionAtMost = Infinity }) => revisionAtMost > reached.revision) ??
    [];
  const copies = store.unread?.filter(({ id }) => revisionInId(id) > reached.revision) ?? [];
  const listed = survey.snapshots.filter(({ clusterId }) => clusterId === reached.clusterId);
  const isShort =
    failedReads.length > 0 && listed.some((each) => revisionAfter(survey, each) > reached.revision);
  return [...(isShort ? failedReads : []), ...[...pieces, ...copies].map(({ problem }) => problem)];
}

/** Whether a host that answers has the data of a member from the history of a snapshot. */
function hasMemberOf({ hosts }: ChosenSurvey, manifest: SnapshotManifest): boolean {
  return hosts.assessment.hosts.some(
    (host) =>
      hasDataOf(host, manifest.clusterId) &&
      (host.histories === undefined || compareHistories(manifest, host.histories.present) !== 'other'),
  );
}
