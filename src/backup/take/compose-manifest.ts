import { randomBytes } from 'node:crypto';
import type { Clock } from '../../base/time/clock.ts';
import type { MemberStatus } from '../../etcd/client/grpc-calls/maintenance.ts';
import {
  MANIFEST_VERSION,
  type SnapshotManifest,
  type SnapshotTrigger,
  type SnapshotVerification,
} from '../../formats/snapshot/snapshot-manifest.ts';
import { authRecords } from '../catalog/ranking/state-beside-keys.ts';
import { makeSnapshotId } from '../catalog/storage/snapshot-id.ts';
import type { SoundKeyspace } from '../catalog/verify/check-structure.ts';
import { verifiedFacts } from '../catalog/verify/database-facts.ts';
import type { BackupSettings } from './backup-context.ts';

export interface TakenSnapshot {
  readonly file: Pick<
    SnapshotManifest,
    | 'sha256'
    | 'sizeBytes'
    | 'kind'
    | 'hasTrailer'
    | 'method'
    | 'reflinked'
    | 'walEntriesNewer'
    | 'logEnd'
    | 'note'
  >;
  readonly verification: Omit<SnapshotVerification, 'at'>;
  readonly keyspace: SoundKeyspace;
  /** `undefined` if the member was stopped or did not respond. */
  readonly status: MemberStatus | undefined;
  /** From another source, if there is no status. */
  readonly identity?: Pick<SnapshotManifest, 'clusterId' | 'memberId' | 'etcdVersion'>;
  readonly trigger: SnapshotTrigger;
  readonly startedMs: number;
}

/** Builds the manifest of a new snapshot. `takenAt` is the time when the snapshot started. */
export function composeManifest(
  {
    settings,
    clock,
  }: { readonly settings: Pick<BackupSettings, 'agent' | 'memberName'>; readonly clock: Clock },
  taken: TakenSnapshot,
): SnapshotManifest {
  const { status, keyspace, startedMs } = taken;
  const facts = verifiedFacts(keyspace);
  const { agent, memberName } = settings;
  const nowMs = clock.now();
  const verification = { ...taken.verification, at: new Date(nowMs).toISOString() };
  return {
    version: MANIFEST_VERSION,
    id: makeSnapshotId({ atMs: startedMs, agent, revision: facts.revision, random: randomBytes(3) }),
    ...taken.file,
    grade: verification.grade,
    verifications: [verification, ...authRecords(keyspace.facts.auth, verification)],
    ...facts,
    ...(status === undefined ? taken.identity : identityOf(status)),
    memberName,
    takenAt: new Date(startedMs).toISOString(),
    durationMs: Math.max(0, nowMs - startedMs),
    agent,
    trigger: taken.trigger,
  };
}

function identityOf(status: MemberStatus): Pick<SnapshotManifest, 'clusterId' | 'memberId' | 'etcdVersion'> {
  return { clusterId: status.clusterId, memberId: status.memberId, etcdVersion: status.version };
}
