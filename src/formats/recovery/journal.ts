import * as z from 'zod';
import { convertJournalEntry } from '../earlier-releases/first-shape.ts';
import { agentName, failure, isoTime, operationId } from '../fields/identifiers.ts';
import { operationPlan } from './plan.ts';

/**
 * Identifies a coordinator of an operation. Hosts follow the highest counter. The name breaks ties.
 */
export const epoch = z.object({ counter: z.int().positive(), agent: agentName });
export type Epoch = z.infer<typeof epoch>;

/** The two decisions of an operation, in this order. Each decision is final. */
export const ballotSlot = z.enum(['commit', 'acceptance']);
export type BallotSlot = z.infer<typeof ballotSlot>;
export const ballotDecision = z.enum(['commit', 'abort', 'accepted', 'rollback']);
export type BallotDecision = z.infer<typeof ballotDecision>;

/** The vote of a host, synced to disk. If votes differ, the vote with the highest epoch wins. */
export const vote = z.object({ decision: ballotDecision, epoch });
export type Vote = z.infer<typeof vote>;

/**
 * The phase of one host. Phases that end in -ing are running work. In all others, the host waits or
 * has finished.
 */
export const participantPhase = z.enum([
  'preparing',
  'prepared',
  'stopping',
  'stopped',
  'confirming',
  'confirmed',
  'committing',
  'started',
  'finishing',
  'finished',
  'aborting',
  'aborted',
  'rollback-stopping',
  'rollback-stopped',
  'rolling-back',
  'rolled-back',
]);
export type ParticipantPhase = z.infer<typeof participantPhase>;

/** The phase of the operation on its coordinator. */
export const operationPhase = z.enum([
  'taking-over',
  'preparing',
  'prepared',
  'stopping',
  'stopped',
  'committing',
  'verifying',
  'accepted',
  'finished',
  'aborting',
  'aborted',
  'rolling-back',
  'rolled-back',
  'stuck',
]);
export type OperationPhase = z.infer<typeof operationPhase>;

/** The commands of the configuration that a host runs during or after an operation. */
export const hookName = z.enum(['preStop', 'postRestore', 'onFailure']);
export type HookName = z.infer<typeof hookName>;

/**
 * The outcomes of an operation on a host. `stuck`: it cannot continue by itself, and can still
 * reach another outcome.
 */
export const operationEnd = z.enum(['finished', 'aborted', 'rolled-back', 'stuck']);
export type OperationEnd = z.infer<typeof operationEnd>;

/** The decision of the operator for an operation without a majority of its hosts. */
export const takeoverOrder = z.object({
  /** The hosts that the operator declared dead. The other hosts decide. */
  without: z.array(agentName).max(64),
  outcome: z.enum(['commit', 'abort']),
  /** How the operator verified that the hosts are dead. Missing in journals of older releases. */
  reason: z.string().min(1).max(1024).optional(),
});
export type TakeoverOrder = z.infer<typeof takeoverOrder>;

/** An entry of `<stateDir>/operations/<operation>/journal`. Synced before the agent acts on it. */
const journalEntry = z.discriminatedUnion('type', [
  z.object({
    type: z.literal('opened'),
    at: isoTime,
    version: z.literal(1),
    operation: operationId,
    epoch,
    /** The user who started the operation, as reported by the command. */
    requestedBy: z.string(),
    plan: operationPlan,
  }),
  z.object({ type: z.literal('phase'), at: isoTime, phase: participantPhase }),
  z.object({
    type: z.literal('step'),
    at: isoTime,
    step: z.string(),
    outcome: z.enum(['started', 'done', 'failed']),
    reason: z.string().optional(),
  }),
  z.object({ type: z.literal('failure'), at: isoTime, failure }),
  z.object({ type: z.literal('vote'), at: isoTime, slot: ballotSlot, decision: ballotDecision, epoch }),
  z.object({ type: z.literal('decided'), at: isoTime, slot: ballotSlot, decision: ballotDecision }),
  /** This host follows the coordinator of this epoch and rejects older ones. */
  z.object({ type: z.literal('promised'), at: isoTime, epoch }),
  z.object({
    type: z.literal('coordinating'),
    at: isoTime,
    epoch,
    order: takeoverOrder.optional(),
    /** The user who started the takeover, as reported by the command. */
    requestedBy: z.string().optional(),
  }),
  z.object({
    type: z.literal('operation'),
    at: isoTime,
    phase: operationPhase,
    failure: failure.optional(),
    /** Hosts that the operator declared dead. The operation does not wait for them. */
    without: z.array(agentName).optional(),
    /**
     * True after `accept` by the operator. If the gate then fails, the operation waits for the
     * operator instead of a rollback.
     */
    operatorAccepts: z.boolean().optional(),
  }),
  /** Why the operation fails, as reported by its coordinator. */
  z.object({ type: z.literal('cause'), at: isoTime, failure }),
  /**
   * The command after an outcome. `due` is written together with the outcome, `started` before each
   * try.
   */
  z.object({
    type: z.literal('hook'),
    at: isoTime,
    after: operationEnd,
    outcome: z.enum(['due', 'started', 'done', 'failed']),
    reason: z.string().optional(),
    /** With `due`: why the operation failed, if this host knows. */
    cause: failure.optional(),
  }),
  z.object({
    type: z.literal('proposed'),
    at: isoTime,
    slot: ballotSlot,
    decision: ballotDecision,
    epoch,
  }),
]);
export type JournalEntry = z.infer<typeof journalEntry>;

/** One line of a journal: the entries that were written together. */
export const journalLine = z.array(z.preprocess(convertJournalEntry, journalEntry)).min(1);
