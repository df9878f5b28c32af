import * as z from 'zod';
import { authState } from '../cluster/auth-state.ts';
import { generation, knownMember, memberIdentity } from '../cluster/generation.ts';
import { knownHistories } from '../cluster/history.ts';
import { memberDisputes } from '../cluster/member-agreement.ts';
import { runningMember } from '../cluster/running-member.ts';
import {
  agentName,
  alarm,
  etcdId,
  failure,
  journalId,
  memberName,
  memberUrls,
  operationId,
  revision,
  sha256Hex,
  sizeBytes,
  snapshotId,
  unitName,
  versionText,
} from '../fields/identifiers.ts';
import { snapshotManifest } from '../snapshot/snapshot-manifest.ts';
import { foundState } from './plan.ts';

const path = z.string().max(4096);

export const memberSeen = z.object({
  id: etcdId,
  name: memberName,
  peerUrls: memberUrls,
  clientUrls: memberUrls,
  isLearner: z.boolean().optional(),
});
export type MemberSeen = z.infer<typeof memberSeen>;

/** The data of a member, read from its files. etcd may be running or stopped. */
const memberData = z.object({
  clusterId: etcdId,
  memberId: etcdId,
  /** The revision after all writes that certainly are in this data: database and write-ahead log. */
  revision,
  /** At most this revision: a transaction or a deletion in the log does not always change something. */
  revisionAtMost: revision,
  /** The cluster has committed all writes up to this revision. Protocol 1 has it only for a stopped member. */
  committedRevision: revision.exactOptional(),
  /** Term and index of the newest entry in the log. Of several members, the highest pair has all committed writes. */
  lastTerm: z.int().nonnegative(),
  lastIndex: z.int().nonnegative(),
  /** See `LogBeginning`. */
  firstIndex: z.int().nonnegative().optional(),
  origin: sha256Hex.optional(),
  /** True if the agent last saw this member run with a log of another origin. */
  isNewLog: z.boolean().optional(),
  /** See `refilled-log.ts`. */
  isRefilled: z.boolean().optional(),
  /** See `isFoundedAlone`. */
  isFoundedAlone: z.boolean().optional(),
  /** See `isFoundedAgain`. Only set beside `isFoundedAlone`. */
  isFoundedAgain: z.boolean().optional(),
  /** Users, roles and authentication in the database. */
  auth: authState.optional(),
  /** The last entry that can have changed them, if only the log has it. */
  authIndex: z.int().nonnegative().optional(),
  /** The alarms in the database. Missing if there are none. */
  alarms: z.array(alarm).max(64).exactOptional(),
  /** The members of the last configuration in the log. */
  members: z.array(z.object({ id: etcdId, isLearner: z.boolean().optional() })).max(64),
});

/** Result of `host.facts`: all facts about one host for a restore plan. Read-only. */
export const hostFacts = z.object({
  agent: agentName,
  journalId,
  release: versionText,
  memberName,
  peerUrls: memberUrls,
  dataDir: path,
  walDir: path.optional(),
  found: foundState,
  /** The state of the running member. Missing if the member does not respond. */
  etcd: runningMember.extend({ members: z.array(memberSeen).max(64) }).optional(),
  /** Why `etcd` is missing, or why the member has no quorum or an unknown one. */
  etcdProblem: z.string().max(8192).optional(),
  /** True if etcd accepted the connection and did not respond, as it does after a start without quorum. */
  isEtcdSilent: z.boolean().optional(),
  /** True if `etcd` is missing because the member is a learner, which refuses the login of the agent. */
  refusesAsLearner: z.boolean().optional(),
  /** True if etcd runs with `--unsafe-no-fsync`. Its log can then lack acknowledged writes. */
  skipsFsync: z.boolean().optional(),
  /** The version of the etcd program that will start. */
  etcdVersion: versionText.optional(),
  /** The path of the etcd program, if the agent can run it. */
  etcdPath: path.optional(),
  dataFreeBytes: sizeBytes,
  walFreeBytes: sizeBytes.optional(),
  snapshotFreeBytes: sizeBytes,
  /**
   * True if snapshots and data directory are on the same file system. Their space requirements then
   * add up.
   */
  sharedFileSystem: z.boolean(),
  /** Problems that would make a restore fail on this host. */
  problems: z.array(failure).max(32),
  /** Facts that do not prevent a restore, but that the operator must know. */
  remarks: z.array(z.string().max(8192)).max(32).optional(),
  /** The systemd unit of etcd, if systemd will not start it at the next boot. */
  unitNotEnabled: unitName.optional(),
  activeOperation: operationId.optional(),
  clusterId: etcdId.optional(),
  /** The member ID in the data of this host. */
  memberId: etcdId.optional(),
  /** The data on this host. Missing without data, and if it cannot be read: `dataProblem` then has the reason. */
  data: memberData.optional(),
  dataProblem: z.string().max(8192).optional(),
  /** True if there is a data directory without a log. A start on an empty disk that failed leaves one. */
  isLogMissing: z.boolean().optional(),
  /** True if the data directory has neither a log nor keys. */
  isWiped: z.boolean().optional(),
  /** The members in `--initial-cluster` of the next start. Missing if unknown. */
  configuredMembers: z
    .array(z.object({ name: memberName, peerUrls: memberUrls }))
    .max(64)
    .optional(),
  /** True if `snapshots.log` is on. A plan of this host then restores the newest point. */
  followsLog: z.boolean().optional(),
  /** True if hosts join with a token. Otherwise, the configuration names them. */
  usesTokens: z.boolean().optional(),
  /** The last known members of the cluster, for when etcd does not respond. */
  knownMembers: z.array(knownMember).max(64),
  /** The last known members on the hosts of other agents. */
  peerMembers: z
    .array(memberIdentity.extend({ agent: agentName }))
    .max(64)
    .optional(),
  generations: z.array(generation).max(1024),
  histories: knownHistories.optional(),
  /** The members that had another revision than the others, also in former clusters. */
  disputes: memberDisputes.optional(),
  /** The highest revision with which an operation started etcd here. One that was rolled back has no generation. */
  startedRevision: revision.optional(),
  snapshots: z.array(snapshotManifest).max(2048),
  /** Users, roles and authentication in the snapshots, by ID. */
  snapshotAuth: z
    .array(z.object({ id: snapshotId, auth: authState }))
    .max(2048)
    .optional(),
  /** Why the snapshots on this host cannot be used. */
  snapshotsProblem: z.string().max(8192).optional(),
});
export type HostFacts = z.infer<typeof hostFacts>;

/** Result of `host.replay`: the exact revision at the last entry of the member's log, if it can be found. Read-only. */
export const replayedLog = z.object({
  end: z.object({ term: z.int().nonnegative(), index: z.int().nonnegative(), revision }).optional(),
});
export type ReplayedLog = z.infer<typeof replayedLog>;

/** `host.set-aside`: the data that an operation set aside on a host. Read-only. */
export const setAsideRequest = z.object({ operation: operationId });
export const setAsideFacts = z.object({
  agent: agentName,
  path,
  /** Missing if there is no readable data. `problem` then states why. */
  data: z
    .object({
      clusterId: etcdId,
      memberId: etcdId,
      revision,
      /** The last raft index that is applied to the database. */
      appliedIndex: z.int().nonnegative().optional(),
      members: z.array(knownMember.extend({ id: etcdId })).max(64),
      /** True if a peer URL of this member leads to the host, in whatever spelling. */
      isAtOwnUrl: z.boolean().optional(),
      alarms: z.array(alarm).max(64),
      /** The storage version in the database, if any. */
      storageVersion: versionText.optional(),
      clusterVersion: versionText.optional(),
    })
    .optional(),
  /** The same data with the writes that only its write-ahead log contains. */
  newest: memberData.optional(),
  /** See `hostFacts`. */
  skipsFsync: z.boolean().optional(),
  problem: z.string().max(8192).optional(),
});
export type SetAsideFacts = z.infer<typeof setAsideFacts>;

/** Parameters of `snapshot.manifest`, which returns the manifest of a snapshot. */
export const manifestRequest = z.object({ id: snapshotId });

/**
 * `host.probe`: returns which URLs are reachable. A URL is reachable if it accepts a TCP
 * connection.
 */
export const probeRequest = z.object({ urls: z.array(z.string().max(512)).max(256) });
export const probeResponse = z.object({ answering: z.array(z.string().max(512)).max(256) });
