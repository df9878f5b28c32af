import * as z from 'zod';
import { agentName, etcdId, failure, isoTime, operationId, sha256Hex } from '../fields/identifiers.ts';
import { ballotDecision, epoch } from './journal.ts';

/** The release of one host from a restore, a rejoin or a hold: what changes, and what stays. */
export const hostRelease = z.object({
  /** The ID of the restore or the rejoin, or the owner of a hold without a journal. */
  operation: z.string().min(1).max(64),
  kind: z.enum(['restore', 'rejoin', 'hold']),
  /** The phase of the operation on this host. */
  phase: z.string().max(64).optional(),
  failure: failure.optional(),
  /** The directory in which etcd looks for its data. It is not changed. */
  data: z.object({
    path: z.string(),
    /**
     * `before`: the data from before the operation. `new`: the data that the operation put there.
     * `none`: no complete data.
     */
    holds: z.enum(['before', 'new', 'none']),
    clusterId: etcdId.optional(),
    memberId: etcdId.optional(),
  }),
  /** Data of the operation that etcd does not use. Nothing is deleted. */
  left: z.array(
    z.object({
      path: z.string(),
      /** `staged`: new data that was prepared and never used. `returned`: the source of an undo. */
      holds: z.enum(['before', 'new', 'staged', 'returned']),
    }),
  ),
  etcd: z.enum(['keeps running', 'starts', 'stays stopped']),
  /** Why etcd stays stopped. */
  stoppedBecause: z.string().optional(),
});
export type HostRelease = z.infer<typeof hostRelease>;

/** Parameters of `restore.release`. */
export const releaseParams = z.strictObject({
  operation: z.string().min(1).max(64).optional(),
  /** Do not start etcd. */
  keepStopped: z.boolean(),
  /** The hash that the operator confirmed. */
  confirmed: sha256Hex.optional(),
  requestedBy: z.string().max(256),
});

/** Result of `restore.release`. */
export const releaseResult = z.object({
  release: hostRelease,
  /** Missing after the release. */
  hash: sha256Hex.optional(),
  /** Why etcd did not start. The host is released anyway. */
  startProblem: z.string().optional(),
  /** Before the release: other commands that the agent accepts now. After it: what to do next. */
  next: z.array(z.string()),
});

/**
 * `<stateDir>/operations/<operation>/release.json`. While it exists, this host takes no part in the
 * operation, and the agent does not read the journal.
 */
export const releaseRecord = z.object({
  version: z.literal(1),
  operation: operationId,
  requestedBy: z.string().max(256),
  /** When the operation started, as far as its journal can be read. */
  startedAt: isoTime,
  releasedAt: isoTime,
  /** True after the hold was removed. */
  isDone: z.boolean(),
  coordinator: agentName.optional(),
  planHash: sha256Hex.optional(),
  /** The last known decisions. Other hosts may still ask for them. */
  epoch: epoch.optional(),
  commit: ballotDecision.optional(),
  acceptance: ballotDecision.optional(),
  release: hostRelease,
});
export type ReleaseRecord = z.infer<typeof releaseRecord>;
