import * as z from 'zod';
import { generation } from '../cluster/generation.ts';
import { snapshotHistory } from '../cluster/history.ts';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { convertDecision } from '../earlier-releases/first-shape.ts';
import {
  absolutePath,
  agentName,
  alarm,
  etcdId,
  isoTime,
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
import { importFacts, logEnd } from '../snapshot/snapshot-manifest.ts';
import { lostKeys } from './lost-keys.ts';

const MOST_HOSTS = 64;
const hostNames = z.array(agentName).max(MOST_HOSTS);
const urlList = z.array(z.string().max(512)).max(1024);
const sentence = z.string().max(8192);

/**
 * The state of etcd before the operation. A rollback and an abort return to this state.
 * `restarting`: the supervisor was starting etcd, because etcd had exited or did not respond yet.
 */
export const foundState = z.enum(['running', 'restarting', 'stopped', 'absent']);
export type FoundState = z.infer<typeof foundState>;

/** The facts about a host that all operations need. */
const planHost = z.object({
  agent: agentName,
  /** A host with another ID was reinstalled and is rejected. */
  journalId,
  memberName,
  peerUrls: memberUrls.min(1),
  dataDir: absolutePath,
  walDir: absolutePath.optional(),
  found: foundState,
  etcdVersion: versionText.optional(),
  /** Only in plans of older releases, which ran etcd's restore tool. */
  toolPath: absolutePath.optional(),
  toolVersion: versionText.optional(),
});
export type PlanHost = z.infer<typeof planHost>;

const planSnapshot = z.object({
  id: snapshotId,
  sha256: sha256Hex,
  sizeBytes,
  revision,
  hasTrailer: z.boolean(),
  grade: z.string().max(32),
  /** Present if the age of the data is unknown, because the snapshot is a copied or imported file. */
  kind: z.enum(['copied', 'imported']).optional(),
  takenAt: isoTime,
  takenBy: agentName,
  clusterId: etcdId.optional(),
  /** The etcd version of the data, if the file or its manifest contains it. */
  etcdVersion: versionText.optional(),
  /** Number of live keys at `revision`, if known. */
  keyCount: z.int().nonnegative().optional(),
  /** Whether etcd requires a login with this data, if known. */
  authEnabled: z.boolean().optional(),
  /** Present if the snapshot has all entries of a member's log. */
  logEnd: logEnd.optional(),
  history: snapshotHistory.pick({ origin: true }).optional(),
});

/** How the restore changes the revision. The same on all hosts. */
const planRevisions = z.discriminatedUnion('action', [
  /**
   * Raises the revision by `by` to `to` and marks older revisions as compacted. This ends watches
   * from before the restore.
   */
  z.object({ action: z.literal('bump'), by: z.int().positive(), to: revision }),
  /** Keeps the revision of the snapshot, because the operator chose this. `lacking`: only in plans of older releases. */
  z.object({ action: z.literal('keep'), lacking: hostNames.optional() }),
]);
export type PlanRevisions = z.infer<typeof planRevisions>;

/**
 * The host that runs the test restore before the restore stops etcd, or why the test restore is
 * skipped.
 */
const planTestRestore = z.discriminatedUnion('action', [
  z.object({ action: z.literal('run'), agent: agentName }),
  z.object({
    action: z.literal('skip'),
    /**
     * `booted`: the snapshot has booted before. `declined`: by the operator. `impossible`: no host
     * has an etcd program and enough space.
     */
    because: z.enum(['booted', 'declined', 'impossible']),
  }),
]);
export type PlanTestRestore = z.infer<typeof planTestRestore>;

/** Hosts that the operator declared dead, with the URLs that must stay unreachable. */
const deadHosts = z.array(z.object({ agent: agentName, urls: urlList })).max(MOST_HOSTS);

/** The alarms in the data, and how the restore handles them. */
const planAlarms = z.object({
  carried: z.array(alarm).max(64),
  action: z.enum(['none', 'tolerate', 'disarm']),
});

/** The cluster that the operation supersedes, with its known members. */
const superseded = z.object({ clusterId: etcdId, memberIds: z.array(etcdId).max(64).optional() });

/** The decided part of a restore plan. The operator confirms its hash. */
const decided = z.object({
  operation: operationId,
  coordinator: agentName,
  /** The random `--initial-cluster-token` of the new cluster, the same on all hosts. */
  clusterToken: z.string().min(16).max(256),
  snapshot: planSnapshot,
  /** The agents that have the snapshot file. The others download it from them. */
  holders: hostNames.min(1),
  skipHashCheck: z.boolean(),
  reason: z.string().max(8192).optional(),
  discardCurrent: z.boolean(),
  allowForeign: z.boolean(),
  /** True if the operator accepts a snapshot from a newer etcd version. */
  allowNewerSnapshot: z.boolean().optional(),
  /** True if the operator accepts an etcd release that is newer than the tested ones. */
  allowUntestedEtcd: z.boolean().optional(),
  without: deadHosts,
  alarms: planAlarms,
  /** Missing in plans of older releases. */
  revisions: planRevisions.optional(),
  /** Missing in plans of older releases. */
  testRestore: planTestRestore.optional(),
  /** Missing if no host knows the old cluster. */
  supersedes: superseded.optional(),
  hosts: z.array(planHost).min(1).max(MOST_HOSTS),
});
export type PlanDecision = z.infer<typeof decided>;

const undoHost = z.discriminatedUnion('action', [
  /** The data that the undone operation set aside replaces the current data. */
  planHost.extend({
    action: z.literal('swap'),
    memberId: etcdId,
    /**
     * The revision in the database. The most advanced member has the revision of the cluster. The
     * others catch up through raft.
     */
    revision,
  }),
  /**
   * The host missed the undone operation and still has data from the old cluster. Its etcd returns
   * to its earlier state.
   */
  planHost.extend({ action: z.literal('keep'), why: sentence }),
  /**
   * The host has no usable data from the old cluster. Its current data is set aside, and etcd stays
   * stopped until a rejoin.
   */
  planHost.extend({ action: z.literal('vacate'), why: sentence }),
]);
export type UndoHost = z.infer<typeof undoHost>;

/**
 * The decided part of an undo plan. An undo uses set-aside data instead of a snapshot. The operator
 * confirms its hash.
 */
const undoDecided = z.object({
  operation: operationId,
  coordinator: agentName,
  /**
   * The generation of the undone operation. The undo revokes it and returns to its parent cluster.
   */
  undoes: generation.required({ parentClusterId: true }),
  /** The cluster that the undo returns to, from its most advanced database. */
  returnsTo: z.object({
    clusterId: etcdId,
    revision,
    members: z
      .array(
        z.object({
          id: etcdId,
          name: memberName,
          peerUrls: memberUrls,
          isLearner: z.boolean().optional(),
        }),
      )
      .min(1)
      .max(64),
  }),
  without: deadHosts,
  /** URLs of current members on hosts outside of the plan. They must stay unreachable. */
  strangerUrls: urlList,
  alarms: planAlarms,
  supersedes: superseded,
  hosts: z.array(undoHost).min(1).max(MOST_HOSTS),
});
export type UndoDecision = z.infer<typeof undoDecided>;

export type OperationDecision = PlanDecision | UndoDecision;

/** One possible action for the operator. */
export const proposal = z.object({
  /** `decide`: two clusters have quorum, and only one can stay. */
  action: z.enum(['nothing', 'start', 'rejoin', 'restore', 'decide']),
  /** The hosts on which to run the action. */
  hosts: hostNames,
  what: sentence,
  /** The data loss, as text. `lostRevisions` is set if the number is known. */
  loss: sentence,
  lostRevisions: z.int().nonnegative().optional(),
  command: sentence.optional(),
});
export type Proposal = z.infer<typeof proposal>;

/** Without a host, it is for the operator to carry out, and has no commands. */
const stepByHand = z.object({
  host: agentName.optional(),
  what: sentence,
  commands: z.array(sentence).max(8),
});
export type StepByHand = z.infer<typeof stepByHand>;

/**
 * The measurements during planning. Not part of the hash. They are repeated before each
 * irreversible step.
 */
const measured = z.object({
  at: isoTime,
  quorum: z.enum(['alive', 'lost', 'none', 'unknown']),
  /** The most advanced readable member. */
  newest: z.object({ agent: agentName, revision }).optional(),
  /**
   * Number of revisions that known data has and the operation loses. For an undo: all writes since
   * the undone operation.
   */
  lostRevisions: z.int().nonnegative().optional(),
  /** The highest possible loss. Missing if it is unknown: `lossUnknown` then has the reason. */
  lostAtMost: z.int().nonnegative().optional(),
  lossUnknown: sentence.optional(),
  /** With an unknown loss: no write that was acknowledged before this time is lost. */
  completeUntil: isoTime.optional(),
  /** The keys that changed in these revisions. Missing if nothing is lost. */
  lostKeys: lostKeys.optional(),
  /** The members that an imported file lists. */
  fileMembers: importFacts.shape.members.optional(),
  /** Number of members that the new cluster can lose without losing quorum. */
  faultTolerance: z.int().nonnegative(),
  warnings: z.array(sentence).max(1024),
  /** All possible actions, including this restore. The least destructive action is first. */
  proposals: z.array(proposal).max(64).optional(),
  /** Set if the agents cannot run this plan, `because` these have `supervisor.kind: none`. */
  byHand: z
    .object({ because: hostNames, raisesRevision: z.boolean(), steps: z.array(stepByHand).max(256) })
    .optional(),
  hosts: z
    .array(
      z.object({
        agent: agentName,
        freeBytes: sizeBytes,
        neededBytes: sizeBytes,
        /** Set only for a restore. */
        holdsSnapshot: z.boolean().optional(),
        revision: revision.optional(),
        clusterId: etcdId.optional(),
        /** `revision` is that of a cluster that etcd founded after the host lost its data. */
        isStray: z.boolean().optional(),
        /** See `HostFacts`. */
        unitNotEnabled: unitName.optional(),
      }),
    )
    .max(MOST_HOSTS),
});
export type PlanMeasurement = z.infer<typeof measured>;

/** A restore plan. `hash` is the SHA-256 of `decided` in canonical JSON. */
export const restorePlan = z.object({
  version: z.literal(1),
  hash: sha256Hex,
  decided: keepAsWritten(decided, convertDecision),
  measured,
});
export type RestorePlan = z.infer<typeof restorePlan>;

/** A plan for the undo of a finished restore. See `restorePlan`. */
export const undoPlan = z.object({
  version: z.literal(1),
  hash: sha256Hex,
  decided: keepAsWritten(undoDecided),
  measured,
});
export type UndoPlan = z.infer<typeof undoPlan>;

/** The undo is first, because the schema of a restore would ignore its fields. */
export const operationPlan = z.union([undoPlan, restorePlan]);
export type OperationPlan = z.infer<typeof operationPlan>;

export function isUndo(plan: OperationPlan): plan is UndoPlan {
  return 'undoes' in plan.decided;
}
