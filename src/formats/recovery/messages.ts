import * as z from 'zod';
import {
  agentName,
  alarm,
  etcdId,
  failure,
  journalId,
  operationId,
  revision,
  sha256Hex,
  sizeBytes,
  snapshotId,
} from '../fields/identifiers.ts';
import { memberSeen } from './host-facts.ts';
import { ballotDecision, epoch, operationPhase, participantPhase, vote } from './journal.ts';
import { operationPlan } from './plan.ts';

// The messages between agents during a restore. Unknown fields are ignored.

/** The goal that the coordinator sets for a participant. Votes only add journal entries. */
const goal = z.enum([
  'wait',
  'prepare',
  'stop',
  'confirm',
  'vote-commit',
  'vote-abort',
  'commit',
  'vote-accepted',
  'vote-rollback',
  'finish',
  'abort',
  'rollback-stop',
  'rollback',
]);
export type Goal = z.infer<typeof goal>;

/**
 * Parameters of `restore.advance`. It can be repeated. Returns when the report is newer than
 * `seenVersion`, or after `waitMs`.
 */
export const advanceRequest = z.object({
  operation: operationId,
  epoch,
  planHash: sha256Hex,
  /** Sent until the participant has responded once. */
  plan: operationPlan.optional(),
  requestedBy: z.string().max(256),
  goal,
  /** Why the operation fails. */
  cause: failure.optional(),
  seenVersion: z.int().nonnegative(),
  waitMs: z.int().nonnegative().max(60_000),
});
export type AdvanceRequest = z.infer<typeof advanceRequest>;

/**
 * Parameters of `restore.promise`: a coordinator with a higher epoch asks a host to follow it and
 * to reject older ones. Returns a report when the running work of the host has ended and the
 * promise is synced.
 */
export const promiseRequest = z.object({
  operation: operationId,
  epoch,
  planHash: sha256Hex,
  plan: operationPlan,
  requestedBy: z.string().max(256),
});
export type PromiseRequest = z.infer<typeof promiseRequest>;

/** The Kubernetes API server of a host in an operation. Times are in milliseconds since the epoch. */
const apiServerRecord = z.object({
  /** The hold stops the API server. */
  heldAtMs: z.int().optional(),
  readyAtMs: z.int().optional(),
  /** Why it did not become ready in time. */
  problem: z.string().max(8192).optional(),
  /** Why `controlPlaneEndpoint` did not answer afterwards. */
  endpointProblem: z.string().max(8192).optional(),
});
export type ApiServerRecord = z.infer<typeof apiServerRecord>;

/** The result of `restore.control-plane`. `isStopped` is also true for a host that controls none. */
export const controlPlaneState = z.object({ isStopped: z.boolean() });

export const participantReport = z.object({
  operation: operationId,
  agent: agentName,
  journalId,
  /** The coordinator that the host follows. */
  epoch,
  /** Increases with each change of this report, also across restarts of the agent. */
  version: z.int().nonnegative(),
  phase: participantPhase,
  votes: z.object({ commit: vote.optional(), acceptance: vote.optional() }),
  decided: z.object({ commit: ballotDecision.optional(), acceptance: ballotDecision.optional() }),
  step: z.string().max(64).optional(),
  bytes: sizeBytes.optional(),
  totalBytes: sizeBytes.optional(),
  failure: failure.optional(),
  /** True if etcd has served the restored data on this host. Clients can have written to it. */
  served: z.boolean().optional(),
  /** Time when the agent started to stop etcd, in milliseconds since the epoch. */
  stopAskedAtMs: z.int().optional(),
  setAside: z.array(z.string().max(4096)).max(8).optional(),
  /** Set if the supervisor controls Kubernetes. */
  apiServer: apiServerRecord.optional(),
});
export type ParticipantReport = z.infer<typeof participantReport>;

/**
 * `restore.outcome`: returns the known decisions of an operation, for a participant that missed its
 * end.
 */
export const outcomeRequest = z.object({ operation: operationId });
export const outcomeResponse = z.object({
  known: z.boolean(),
  /** The highest epoch that the host knows. */
  epoch: epoch.optional(),
  /** The phase of the operation, if the host is its coordinator. */
  drives: operationPhase.optional(),
  commit: ballotDecision.optional(),
  acceptance: ballotDecision.optional(),
});
export type KnownOutcome = z.infer<typeof outcomeResponse>;

/** Parameters of `restore.request`: a request from the operator to the coordinator. */
export const operatorRequest = z.object({
  operation: operationId,
  kind: z.enum(['abort', 'accept', 'rollback']),
  without: z.array(agentName).max(64),
  requestedBy: z.string().max(256),
});
export type OperatorRequest = z.infer<typeof operatorRequest>;

/** Parameters of `restore.gate`, which returns the facts of one host for the acceptance gate. */
export const gateRequest = z.object({
  operation: operationId,
  /** The epoch of the coordinator. A host that follows a newer coordinator rejects the request. */
  epoch,
  /** Set for one host only: disarm the alarms as planned. */
  disarm: z.boolean(),
  /** If set, return the HashKV at this revision, and the number of keys at `countAtRevision`. */
  hashAtRevision: revision.optional(),
  countAtRevision: revision.optional(),
  /** If set, return whether clients have changed keys after this revision, or users and roles. */
  putsAfterRevision: revision.optional(),
  /** The time for all checks together. After it, the host reports the check that has not ended. */
  withinMs: z.int().positive().max(3_600_000).optional(),
});
export type GateRequest = z.infer<typeof gateRequest>;

export const gateFacts = z.object({
  agent: agentName,
  process: z.enum(['running', 'starting', 'stopped', 'failed']),
  processDetail: z.string().max(8192).optional(),
  /** The first failed request to etcd. */
  problem: failure.optional(),
  /** What the process has done since its start. Set while etcd does not respond. */
  work: z
    .object({ pid: z.int(), cpuMs: z.number().nonnegative(), majorFaults: z.int().nonnegative() })
    .optional(),
  clusterId: etcdId.optional(),
  memberId: etcdId.optional(),
  leaderId: etcdId.optional(),
  revision: revision.optional(),
  members: z.array(memberSeen).max(64).optional(),
  alarms: z.array(alarm).max(64).optional(),
  linearizableRead: z.boolean().optional(),
  /**
   * True if a write through raft succeeded: a lease was granted and revoked, or, with a NOSPACE
   * alarm, an unknown lease was revoked.
   */
  write: z.boolean().optional(),
  /** The hash depends on `compactRevision`, which older releases do not report. */
  hashKv: z.object({ hash: z.number(), revision, compactRevision: z.int().optional() }).optional(),
  keyCount: z.int().nonnegative().optional(),
  putsFound: z.boolean().optional(),
  /** Time of the first successful linearizable read, in milliseconds since the epoch. */
  servingSinceMs: z.int().optional(),
});
export type GateFacts = z.infer<typeof gateFacts>;

/** Parameters of `host.next-start`, which returns what a start of etcd on the host depends on. Read-only. */
export const nextStartRequest = z.object({
  /** The peer URLs of the other members. */
  peerUrls: z.array(z.string().max(512)).max(1024),
  /** A snapshot that the host has. */
  snapshotId: snapshotId.optional(),
  /** Also find out whether that snapshot is from Kubernetes. */
  findsKubernetes: z.boolean().optional(),
});
export type NextStartRequest = z.infer<typeof nextStartRequest>;

/** The limits of an etcd. A missing one is unknown. */
const etcdLimits = z.object({
  quotaBytes: sizeBytes.optional(),
  maxRequestBytes: sizeBytes.optional(),
  maxTxnOps: z.int().nonnegative().optional(),
});
export type EtcdLimits = z.infer<typeof etcdLimits>;

/** `user:group`, by their names or numbers. */
export const OWNER = /^\w[\w.-]{0,63}:\w[\w.-]{0,63}$/;

export const nextStartFacts = z.object({
  limits: etcdLimits,
  /** The requested URLs whose host name does not resolve. */
  unresolvedUrls: z.array(z.string().max(512)).max(1024),
  /** etcd runs in a container, or it is unknown how it starts. It can resolve names that the host cannot. */
  mayUseOtherResolver: z.boolean().optional(),
  /** Why the agent or the other members could not connect to etcd. */
  credentialProblems: z.array(z.string().max(8192)).max(16),
  /** The release to which the cluster of the snapshot was being downgraded. */
  downgradeTo: z.string().max(64).optional(),
  /** The supervisor also stops and starts the Kubernetes control plane of the host. */
  stopsControlPlane: z.boolean().optional(),
  /** Set if the agent may not stop etcd. It has the owner that restored data needs, if that is known. */
  byHand: z.object({ owner: z.string().max(129).regex(OWNER).optional() }).optional(),
  /** Set if the snapshot is from Kubernetes: the addresses of its API servers, as far as it has them. */
  apiServers: z.array(z.string().max(256)).max(64).optional(),
});
export type NextStartFacts = z.infer<typeof nextStartFacts>;
