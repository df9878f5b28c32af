import { MADE_FOR_POINT } from '../../formats/snapshot/point-snapshot.ts';
import { contradictionOf, withContradiction } from '../../formats/snapshot/snapshot-dispute.ts';
import { MANIFEST_VERSION, type SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import { newerVersion } from '../../host/discovery/programs/etcd-release.ts';
import { authRecords } from '../catalog/ranking/state-beside-keys.ts';
import { makeSnapshotId } from '../catalog/storage/snapshot-id.ts';
import type { SoundKeyspace } from '../catalog/verify/check-structure.ts';
import { verifiedFacts } from '../catalog/verify/database-facts.ts';

export interface MadePoint extends Pick<
  SnapshotManifest,
  'sha256' | 'sizeBytes' | 'logEnd' | 'note' | 'replayCheck'
> {
  /** The newest release whose entries the point has. */
  readonly etcdVersion?: string | undefined;
  readonly base: SnapshotManifest;
  readonly madeFrom: string;
  readonly keyspace: SoundKeyspace;
  /** The time of the point. `undefined` if it is only known not to be after the base. */
  readonly atMs: number | undefined;
  readonly agent: string;
  readonly nowMs: number;
  readonly random: Buffer;
}

/** Returns the manifest for the snapshot of a point in time. Pure. */
export function pointManifest(made: MadePoint): SnapshotManifest {
  const { base, madeFrom, keyspace, atMs, nowMs, random, etcdVersion: logged, ...file } = made;
  const facts = verifiedFacts(keyspace);
  const etcdVersion = newerVersion(base.etcdVersion, logged);
  const takenAtMs = atMs ?? Date.parse(base.takenAt);
  const at = new Date(nowMs).toISOString();
  const verified = { grade: 'hashed', at } as const;
  const manifest: SnapshotManifest = {
    version: MANIFEST_VERSION,
    id: makeSnapshotId({ atMs: takenAtMs, agent: file.agent, revision: facts.revision, random }),
    ...file,
    // The kind `copied` says that the time of the data is unknown: see `undatedKind`.
    kind: atMs === undefined ? 'copied' : 'streamed',
    hasTrailer: true,
    grade: 'hashed',
    verifications: [
      { ...verified, by: MADE_FOR_POINT + madeFrom },
      ...authRecords(keyspace.facts.auth, verified),
    ],
    ...facts,
    ...identityOf(base),
    ...(etcdVersion === undefined ? {} : { etcdVersion }),
    takenAt: new Date(takenAtMs).toISOString(),
    // A point counts as an import, so that earlier releases do not take it for the current state.
    method: 'import',
    trigger: 'import',
  };
  const found = contradictionOf(base);
  return withContradiction(manifest, found === undefined ? undefined : { found, at });
}

function identityOf({
  clusterId,
  memberId,
  memberName,
  history,
}: SnapshotManifest): Partial<SnapshotManifest> {
  return {
    ...(clusterId === undefined ? {} : { clusterId }),
    ...(memberId === undefined ? {} : { memberId }),
    ...(memberName === undefined ? {} : { memberName }),
    ...(history?.origin === undefined ? {} : { history: { origin: history.origin } }),
  };
}
