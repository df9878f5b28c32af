import * as z from 'zod';
import { agentName, etcdId, isoTime, revision, sha256Hex } from '../fields/identifiers.ts';

const MAX_AGENTS = 64;

/** HashKV values can only be compared if all of these are equal. */
export const hashScope = z.object({
  clusterId: etcdId,
  revision,
  /** -1 before the first compaction. */
  compactRevision: z.int(),
});
export type HashScope = z.infer<typeof hashScope>;

const memberHash = z.object({
  memberId: etcdId,
  /** HashKV. 0 for a member without keys after a compaction, because etcd's value then varies. */
  hash: z.int().nonnegative().max(0xffff_ffff),
});

/** Members of one cluster have different keys at the same revision. */
export const disagreement = hashScope.extend({
  /** The time of the comparison. */
  at: isoTime,
  /** The members that answered, sorted by agent. */
  hashes: z.array(memberHash.extend({ agent: agentName })).max(MAX_AGENTS),
  /** The agents whose members differ from most others. Missing if no hash has a majority. */
  minority: z.array(agentName).max(MAX_AGENTS).exactOptional(),
});
export type Disagreement = z.infer<typeof disagreement>;

export const hashAnswer = z.object({
  /** Missing if the member has no hash for this scope. */
  hashed: memberHash.exactOptional(),
  /** The revision of a member that has not reached the requested one. */
  behindAt: revision.exactOptional(),
});
export type HashAnswer = z.infer<typeof hashAnswer>;

const index = z.int().nonnegative();

/** Parameters of `member.revision`. Only members with one leader in one term have one log. */
export const revisionQuestion = z.object({
  clusterId: etcdId,
  leaderId: etcdId,
  term: index,
  index,
  /** The member of the agent that asks. */
  memberId: etcdId,
});
export type RevisionQuestion = z.infer<typeof revisionQuestion>;

/** The revision that a member had after an entry. It is exact if both bounds are equal. */
const memberRevision = z.object({
  memberId: etcdId,
  /** The name of the member's history, if it has one. */
  origin: sha256Hex.optional(),
  atLeast: revision,
  atMost: revision,
});
export type MemberRevision = z.infer<typeof memberRevision>;

export const revisionAnswer = z.object({
  /** Missing if the member cannot tell. */
  found: memberRevision.optional(),
  /** The last entry at which the member of the asking agent was seen to agree. */
  agreedIndex: index.optional(),
});
export type RevisionAnswer = z.infer<typeof revisionAnswer>;

/** A member had another revision than other members after the same entry. */
const memberDispute = z.object({
  clusterId: etcdId,
  memberId: etcdId,
  agent: agentName,
  /** The time and the entry of the comparison, and the highest revision that a member had there. */
  at: isoTime,
  index,
  revisionAtMost: revision,
  /** The revisions of the members, as a clause. */
  found: z.string().max(8192),
  /** The members that contradict it. */
  against: z.array(etcdId).max(MAX_AGENTS),
  /** Whether they are a majority. Otherwise they are disputed too. */
  isOutvoted: z.boolean(),
  /** The member still agreed after this entry. 0 if that is unknown. */
  agreedIndex: index,
  /** When the member had left, or agreed again. Its files from before stay disputed. */
  endedAt: isoTime.optional(),
});
export type MemberDispute = z.infer<typeof memberDispute>;

export const MAX_DISPUTES = 64;
export const memberDisputes = z.array(memberDispute).max(MAX_DISPUTES);
