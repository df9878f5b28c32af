import * as z from 'zod';
import { agentName, etcdId, isoTime, revision } from './identifiers.ts';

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
