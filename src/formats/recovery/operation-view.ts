import * as z from 'zod';
import {
  agentName,
  etcdId,
  failure,
  isoTime,
  operationId,
  revision,
  sha256Hex,
  sizeBytes,
  snapshotId,
} from '../fields/identifiers.ts';
import {
  ballotDecision,
  hookName,
  operationEnd,
  operationPhase,
  participantPhase,
  takeoverOrder,
} from './journal.ts';

const sentence = z.string().max(8192);

/** The public view of an operation: `restore run|status -o json`, one object per change. */
export const operationView = z.object({
  operation: operationId,
  role: z.enum(['coordinator', 'participant']),
  /** Missing, like `planHash`, `snapshot` and `undoes`, if the journal of this host is damaged. */
  coordinator: agentName.optional(),
  /** Increases with each takeover. */
  epoch: z.int().positive().optional(),
  planHash: sha256Hex.optional(),
  /** `released`: the operator released the responding host, which takes no part any more. */
  phase: z.enum([...operationPhase.options, 'released']),
  startedAt: isoTime,
  /** Set when the operation has ended on this host. */
  endedAt: isoTime.optional(),
  failure: failure.optional(),
  /** Hosts that the operator declared dead. */
  without: z.array(agentName).max(64).optional(),
  /** The decision of the operator without a majority. Set on the host that received the command. */
  forced: takeoverOrder.optional(),
  snapshot: z.object({ id: snapshotId, revision, sizeBytes }).optional(),
  /** For an undo: the finished operation that it reverts. */
  undoes: z.object({ operation: operationId, clusterId: etcdId, revision }).optional(),
  /** Difference between the revision of the new cluster and that of the snapshot. */
  revisionBump: z.int().positive().optional(),
  /** The undo that reverted this operation. */
  undoneBy: operationId.optional(),
  /** The loss: as planned, and after the restore from the data of the stopped members. See `restore-plan.ts`. */
  lostRevisions: z.int().nonnegative().optional(),
  /** Lost changes of users, roles and authentication, as text. They have no revision. */
  lostAuth: sentence.optional(),
  lostAtMost: z.int().nonnegative().optional(),
  lossUnknown: sentence.optional(),
  completeUntil: isoTime.optional(),
  commit: ballotDecision.optional(),
  acceptance: ballotDecision.optional(),
  hosts: z
    .array(
      z.object({
        agent: agentName,
        phase: participantPhase.optional(),
        reachable: z.boolean(),
        step: z.string().max(256).optional(),
        bytes: sizeBytes.optional(),
        totalBytes: sizeBytes.optional(),
        failure: failure.optional(),
        setAside: z.array(z.string().max(4096)).max(64).optional(),
        /** Why the Kubernetes API server of the host was not ready at the end of the operation. */
        apiServerProblem: sentence.optional(),
        /** Why the host could not reach it at `controlPlaneEndpoint` then. */
        endpointProblem: sentence.optional(),
      }),
    )
    .max(64),
  /** The pending conditions or findings of the acceptance gate. */
  gate: z.array(sentence).max(256),
  /** When the first etcd was told to stop. */
  stoppedAt: isoTime.optional(),
  /** Time from the first stop of an etcd to the first linearizable read in the new cluster. */
  downtimeMs: z.int().nonnegative().optional(),
  /** Time from the first stop of a Kubernetes API server until all of them were ready again. */
  apiDowntimeMs: z.int().nonnegative().optional(),
  result: z
    .object({ clusterId: etcdId, revision, hashKv: z.number(), keyCount: z.int().nonnegative().optional() })
    .optional(),
  /**
   * The commands of the configuration for this operation on the responding host, in order of
   * execution.
   */
  hooks: z
    .array(
      z.object({
        hook: hookName,
        /** Missing for `preStop`. */
        after: operationEnd.optional(),
        state: z.enum(['due', 'running', 'done', 'failed']),
        reason: sentence.optional(),
      }),
    )
    .max(64)
    .optional(),
  /** The commands that the operator can run next. */
  next: z.array(sentence).max(64),
});
export type OperationView = z.infer<typeof operationView>;
