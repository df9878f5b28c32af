import * as z from 'zod';
import {
  agentName,
  etcdId,
  firstVersion,
  isoTime,
  memberName,
  memberUrls,
  operationId,
  revision,
  sha256Hex,
  snapshotId,
} from '../fields/identifiers.ts';
import { knownHistories } from './history.ts';
import { memberDisputes } from './member-agreement.ts';

/**
 * One finished restore: the new cluster and its parent. The chain of generations is the restore
 * history, which shows superseded members.
 */
export const generation = z.object({
  operation: operationId,
  clusterId: etcdId,
  parentClusterId: etcdId.optional(),
  /** All members of the parent cluster that the participants knew. */
  supersededMemberIds: z.array(etcdId).max(64).optional(),
  /** The first members of the new cluster. */
  members: z
    .array(z.object({ agent: agentName, id: etcdId, name: memberName, peerUrls: memberUrls }))
    .max(64)
    .optional(),
  /**
   * The undo that returned to the parent cluster. This restore then no longer supersedes any
   * member.
   */
  revokedBy: operationId.optional(),
  /** The cluster of the snapshot, or `unknown` for an imported file. Missing in records of release 0.1.0. */
  source: z.union([etcdId, z.literal('unknown')]).optional(),
  /** The origin of the snapshot's history, if its manifest names one. */
  sourceOrigin: sha256Hex.optional(),
  /** The revision of the snapshot. The restore discarded all later revisions. */
  restoredRevision: revision,
  /** How far the restore raised the revision. No data belongs to these revisions. */
  revisionBump: z.int().positive().optional(),
  snapshotId,
  finishedAt: isoTime,
});
export type Generation = z.infer<typeof generation>;

/** A member with its URLs. */
export const knownMember = z.object({
  id: etcdId.optional(),
  name: memberName,
  peerUrls: memberUrls,
  clientUrls: memberUrls,
  isLearner: z.boolean().optional(),
});
export type KnownMember = z.infer<typeof knownMember>;

/** The IDs of a member, from its WAL. */
export const memberIdentity = z.object({ clusterId: etcdId, memberId: etcdId });
export type MemberIdentity = z.infer<typeof memberIdentity>;

/** `guard-start`: the last member of a host. It has no IDs if the agent has not seen one. */
export const startMark = memberIdentity
  .partial()
  .extend({ version: firstVersion })
  .refine(
    ({ clusterId, memberId }) => (clusterId === undefined) === (memberId === undefined),
    'one ID is missing',
  )
  .transform((mark) => memberIdentity.safeParse(mark).data);

/** Parameters and result of `generation.exchange`: the generations that each side knows. */
export const generationExchange = z.object({
  generations: z.array(generation).max(256),
  /** The identity in the data on the host, if there is data. */
  identity: memberIdentity.optional(),
});

/**
 * `<stateDir>/lineage.json`: the restore history of the cluster. Available while etcd is stopped.
 */
export const lineageRecord = z.object({
  version: z.literal(1),
  /** The last known cluster of the local member. */
  clusterId: etcdId.optional(),
  /**
   * The last known members of that cluster. All must be unreachable before a restore supersedes the
   * cluster.
   */
  members: z.array(knownMember).max(64).optional(),
  /** The beginning of the log with which the local member last ran: see `LogBeginning`. `removed` after etcd removed it. */
  log: memberIdentity.extend({ origin: z.string().max(64) }).optional(),
  /** The start of the local member's own log: see `LogStart`. Only for a static pod. */
  logStart: memberIdentity
    .extend({
      term: z.int().nonnegative(),
      /** Only for a log that began on an empty disk. */
      origin: sha256Hex.optional(),
      /** When the agent first saw this start. */
      seenAt: isoTime.optional(),
    })
    .optional(),
  /** The last known member on the host of each other agent. */
  peers: z.record(agentName, memberIdentity).optional(),
  generations: z.array(generation),
  histories: knownHistories.optional(),
  /** The members that had another revision than the others, also in former clusters. */
  disputes: memberDisputes.optional(),
  /** Operations that did not take place, according to the operator. Reports about them are ignored. */
  rejected: z.array(operationId).optional(),
});
export type LineageRecord = z.infer<typeof lineageRecord>;
