import * as z from 'zod';
import { etcdId, revision, versionText } from '../fields/identifiers.ts';

/** What a running member reports about itself. Part of `status`, `host.facts` and `member.facts`. */
export const runningMember = z.object({
  clusterId: etcdId,
  memberId: etcdId,
  revision,
  version: versionText,
  isLearner: z.boolean().optional(),
  /**
   * True if a linearizable read succeeded, false if the member has no leader. Missing if unknown,
   * and for a learner.
   */
  hasQuorum: z.boolean().optional(),
});
export type RunningMember = z.infer<typeof runningMember>;

/** Whether a member takes part in a working quorum. `quorumOfMember` derives it from `hasQuorum`. */
export type MemberQuorum = 'yes' | 'no' | 'unknown';
