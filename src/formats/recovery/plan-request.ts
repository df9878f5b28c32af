import * as z from 'zod';
import { absolutePath, agentName, snapshotId } from '../fields/identifiers.ts';
import { wantedPoint } from '../log/point.ts';

/**
 * More revisions than a cluster writes in its lifetime, and far below `Number.MAX_SAFE_INTEGER`.
 */
export const LARGEST_BUMP = 1_000_000_000_000;

/** Parameters of `restore.plan`: the options of the operator. */
export const planRequest = z.strictObject({
  source: z.discriminatedUnion('from', [
    /** The operator named no source. `--snapshot latest` is a `snapshot` with that ID. */
    z.strictObject({ from: z.literal('latest') }),
    z.strictObject({ from: z.literal('point'), point: wantedPoint }),
    z.strictObject({ from: z.literal('snapshot'), id: snapshotId }),
    z.strictObject({ from: z.literal('file'), path: absolutePath }),
    /** Without an agent: the member with the newest log. */
    z.strictObject({ from: z.literal('member'), agent: agentName.exactOptional() }),
  ]),
  skipHashCheck: z.boolean(),
  reason: z.string().min(1).max(1024).optional(),
  discardCurrent: z.boolean(),
  allowForeign: z.boolean(),
  allowNewerSnapshot: z.boolean().optional(),
  allowUntestedEtcd: z.boolean().optional(),
  disarmAlarms: z.boolean(),
  /** How far to raise the revision. `false`: do not raise it. Missing: a safe distance. */
  bumpRevision: z.union([z.literal(false), z.int().min(1).max(LARGEST_BUMP)]).optional(),
  /** `false`: skip the test restore. */
  testRestore: z.boolean().optional(),
  without: z.array(agentName).max(64),
});
export type PlanRequest = z.infer<typeof planRequest>;
