import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { corruptionTest, findLatest, type Alarms } from '../catalog/ranking/find-latest.ts';
import { canBeLatest } from '../catalog/verify/grade.ts';
import { snapshotRelation } from './ancestry.ts';
import { chooseHistory } from './choose-history.ts';
import { mapHistories, recordsOfHost } from './map-histories.ts';

/**
 * Returns the snapshot that `latest` means on one host. Pure.
 *
 * @param alarms - Those in the data of its member, if it can be read.
 * @throws {AgentError} The errors of `findLatest`.
 */
export function latestOnHost(
  newestFirst: readonly SnapshotManifest[],
  {
    record,
    alarms,
    place,
  }: { readonly record: LineageRecord; readonly alarms: Alarms | undefined; readonly place: string },
): SnapshotManifest {
  const doubtOf = corruptionTest(newestFirst, alarms, record);
  const map = mapHistories({
    snapshots: newestFirst.filter((each) => canBeLatest(each) && doubtOf(each) === undefined),
    pieces: [],
    lineage: (position) => snapshotRelation(position, record.clusterId, record.generations),
    records: recordsOfHost(record),
  });
  const { best, mustChoose } = chooseHistory(map, { by: 'latest', mayBeForeign: true, isPlain: true });
  const own = (best ?? mustChoose[0])?.history.snapshots ?? newestFirst;
  return findLatest(own, place, doubtOf);
}
