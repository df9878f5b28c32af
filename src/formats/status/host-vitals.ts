import * as z from 'zod';
import { endedHistories } from '../cluster/history.ts';
import { disagreement, memberDisputes } from '../cluster/member-agreement.ts';
import { alarm, etcdId, memberName, revision, sizeBytes } from '../fields/identifiers.ts';
import { limitedRecord } from '../fields/limited-record.ts';
import { atRisk, backupFindings, logStatus } from '../log/log-status.ts';
import { restoreProof } from '../log/restore-proof.ts';
import { storeFindings } from '../offsite/store-claim.ts';

const path = z.string().max(4096);
const text = z.string().max(8192);

/** How an operator's commands reach the member of a host. Contains no secret. */
const etcdAccess = z.object({
  endpoint: path,
  /** The copy that the agent of a static pod keeps. A peer must not name any other program. */
  etcdctl: path.regex(/^\/.*\/etcd-programs\/[\w.-]+\/etcdctl$/).optional(),
  tls: z
    .object({
      caFile: path,
      certFile: path.optional(),
      keyFile: path.optional(),
      serverName: path.optional(),
    })
    .optional(),
  /** `isFromWindows`: the file has a byte order mark or CRLF, which a shell takes for a part of the password. */
  auth: z.object({ user: path, passwordFile: path, isFromWindows: z.boolean().optional() }).optional(),
});
export type EtcdAccess = z.infer<typeof etcdAccess>;

const memberVitals = z.object({
  memberId: etcdId,
  revision,
  isLearner: z.boolean().optional(),
  hasQuorum: z.boolean().optional(),
  leaderId: etcdId.optional(),
  sizeBytes,
  /** Missing without a quota, and if it is unknown: `quotaProblem` then has the reason. */
  quotaBytes: sizeBytes.optional(),
  quotaProblem: text.optional(),
  /** The alarms of all members. */
  alarms: z.array(alarm).max(64),
  /** Read only if a repair needs it. */
  members: z
    .array(
      z.object({
        id: etcdId,
        name: memberName,
        isLearner: z.boolean().optional(),
        clientUrls: z.array(path).max(64).optional(),
      }),
    )
    .max(64)
    .optional(),
});
export type MemberVitals = z.infer<typeof memberVitals>;

/**
 * The facts from which `findProblems` derives the problems of a host. Peers send facts and no commands, so that one
 * host cannot make another one recommend any command.
 */
export const hostVitals = z.object({
  access: etcdAccess,
  /** Missing if the member does not respond. */
  member: memberVitals.optional(),
  disagreement: disagreement.optional(),
  /** The open disputes about the revisions of the members. */
  disputes: memberDisputes.optional(),
  /** The other voting members whose revision is not known to be that of this one. */
  uncompared: z.array(memberName).max(64).optional(),
  audit: z.object({ path, problem: text.optional(), damage: text.optional() }).optional(),
  /** Set while the operator must choose between two clusters. `state` is that of the fence. */
  conflict: z
    .object({
      state: z.string().max(32),
      operations: z.array(z.string().max(64)).max(1024),
      clusterId: etcdId.optional(),
    })
    .optional(),
  /** The ended histories that the operator has neither restored nor given up. */
  openHistories: endedHistories.optional(),
  hasOffsiteStore: z.boolean(),
  /** The agent may not stop or start etcd. */
  restoresByHand: z.boolean().optional(),
  /** See `offsiteHashes`. */
  offsiteHashes: limitedRecord(64, z.string().max(64)).optional(),
  offsite: storeFindings.optional(),
  atRisk: atRisk.optional(),
  /** Set while the store is not known to have a copy that the log continues. See `storeUpdateOf`. */
  storeUpdate: z.enum(['running', 'overdue']).optional(),
  backups: backupFindings.optional(),
  /** Only on the host whose database a restore took. */
  proof: restoreProof.optional(),
  /** Missing without `snapshots.log`. */
  log: logStatus.optional(),
});
export type HostVitals = z.infer<typeof hostVitals>;
