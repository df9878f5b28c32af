import * as z from 'zod';
import { memberIdentity } from '../cluster/generation.ts';
import { runningMember } from '../cluster/running-member.ts';
import {
  agentName,
  etcdId,
  failure,
  isoTime,
  memberName,
  memberUrls,
  revision,
  sha256Hex,
} from '../fields/identifiers.ts';
import { memberSeen } from './host-facts.ts';

// Rejoin and replacement of a member: the messages between agents, the plan and the record.

const urls = memberUrls.min(1);

/** Result of `member.facts`: the state of the member on a host. */
export const memberFacts = z.object({
  agent: agentName,
  /** The IDs from the WAL, also available while etcd is stopped. */
  identity: memberIdentity.optional(),
  /** The state of the running member. */
  etcd: runningMember
    .extend({ isLearner: z.boolean(), revision: revision.optional(), members: z.array(memberSeen).max(64) })
    .optional(),
  /** Where the member's log stood after its linearizable read. `index` is its last committed entry. */
  position: z
    .object({ leaderId: etcdId.optional(), term: z.int().nonnegative(), index: z.int().nonnegative() })
    .optional(),
  /** The last known members on the hosts of its peers. */
  peerMembers: z
    .array(memberIdentity.extend({ agent: agentName }))
    .max(64)
    .optional(),
});
export type MemberFacts = z.infer<typeof memberFacts>;

/** Result of `member.links`: what decides whether the member on a host adds another. Missing if unknown. */
export const memberLinks = z.object({
  /** The members to which it is connected. */
  connectedIds: z.array(etcdId).max(64).optional(),
  /** Its `--strict-reconfig-check`. */
  isStrict: z.boolean().optional(),
});

/** Parameters of `member.add`. The receiving host must have a member in that cluster. */
export const memberAddRequest = z.object({ clusterId: etcdId, peerUrls: urls, isLearner: z.boolean() });
export const memberAddResponse = z.object({ memberId: etcdId, members: z.array(memberSeen).max(64) });

/** Parameters of `member.remove` and `member.promote`. */
export const memberChangeRequest = z.object({ clusterId: etcdId, memberId: etcdId });

/** Parameters of `member.plan`. */
export const joinRequest = z.strictObject({
  /** The name of the lost member. Missing for a rejoin. */
  replace: z.string().min(1).max(256).optional(),
  /** Stop an etcd that has a process but does not respond. */
  stopEtcd: z.boolean().optional(),
  /** Add a new host as one more voter, although another one is dead. */
  enlarge: z.boolean().optional(),
});

/** Parameters of `member.known`: the member that the configuration of the asking host describes. */
export const knownMemberRequest = z.object({ memberName, peerUrls: urls });

/**
 * Result of `member.known`: the member that the asking host had before. An empty object means that
 * the answering host knows no such member.
 */
export const knownMemberAnswer = z.object({
  member: z.object({ clusterId: etcdId, memberId: etcdId.optional() }).optional(),
  /** The member list has an entry for this host that never started. The cluster has quorum, or lacks only this member. */
  isAwaited: z.boolean().optional(),
  /** Why the answering host cannot know it. */
  unknown: z.string().max(8192).optional(),
});
export type KnownMemberAnswer = z.infer<typeof knownMemberAnswer>;

/** The decided steps to add this host to the cluster. The operator confirms their hash. */
export const joinDecision = z.object({
  kind: z.enum(['rejoin', 'replace']),
  clusterId: etcdId,
  memberName,
  peerUrls: urls,
  /** Members to remove first, with the reason. */
  remove: z.array(z.object({ id: etcdId, name: memberName, why: z.string().max(8192) })).max(64),
  /** An existing member entry for this host that has never started. */
  reuse: etcdId.optional(),
  /** True: add the member as a learner and promote it later. */
  asLearner: z.boolean(),
  /** Number of voting members after the join. */
  voters: z.int().positive(),
  /** The agents whose members are in the cluster and have quorum. They execute the changes. */
  through: z.array(agentName).min(1).max(64),
  /** The identity in the current data, which is set aside. */
  replaces: memberIdentity.optional(),
  /** Why etcd does not run on the current data. Only set if this data may still be good. */
  etcdIs: z.enum(['stopped', 'failed']).optional(),
  /** The operator allowed to stop an etcd that does not respond. */
  stopsEtcd: z.literal(true).optional(),
  /** The agents on the hosts of the removed members. They are no peers afterwards. */
  forget: z.array(agentName).max(64).optional(),
});
export type JoinDecision = z.infer<typeof joinDecision>;

export const joinPlan = z.object({
  id: z.string().regex(/^(rejoin|replace)-[0-9]{8}T[0-9]{6}Z$/),
  hash: sha256Hex,
  decided: joinDecision,
  /** The directories to rename. Empty if there is no data. */
  setAside: z.array(z.object({ from: z.string(), to: z.string() })).max(4),
  /** Set together with `decided.etcdIs`. */
  etcd: z
    .object({
      /** What the agent found out about etcd on this host. */
      evidence: z.string().max(8192),
      /** The command to run instead, if the data is good: starts etcd, or shows why it failed. */
      instead: z.string().max(8192),
    })
    .optional(),
});
export type JoinPlan = z.infer<typeof joinPlan>;

/** `<stateDir>/join.json`: the running or last rejoin of this host. */
export const joinRecord = z.object({
  version: z.literal(1),
  plan: joinPlan,
  requestedBy: z.string().max(256),
  startedAt: isoTime,
  /** Completed steps. They are not repeated. */
  done: z.array(z.string()),
  /** The running step. */
  started: z.string().optional(),
  /** The ID of the new member entry. */
  memberId: etcdId.optional(),
  /** The value for `--initial-cluster`, including the new member. */
  initialCluster: z.string().max(65_536).optional(),
  /** The error that stopped the rejoin. */
  failure: failure.optional(),
  endedAt: isoTime.optional(),
  /** True if the rejoin was given up, because of a restore or by the operator. */
  abandoned: z.boolean().optional(),
});
export type JoinRecord = z.infer<typeof joinRecord>;
