import * as z from 'zod';
import { historyId } from '../cluster/history.ts';
import { keepAsWritten } from '../earlier-releases/as-written.ts';
import { convertAuditEvent } from '../earlier-releases/first-shape.ts';
import {
  agentName,
  etcdId,
  failure,
  firstVersion,
  isoTime,
  operationId,
  revision,
  sha256Hex,
  sizeBytes,
  snapshotId,
} from '../fields/identifiers.ts';
import {
  ballotDecision,
  ballotSlot,
  epoch,
  hookName,
  operationEnd,
  takeoverOrder,
} from '../recovery/journal.ts';

/**
 * The user who ran the command: login name and user of the host. The command reports them,
 * unverified.
 */
const requestedBy = z.string().max(256);
const reason = z.string().max(8192);
const path = z.string().max(4096);

/** `operation` is the ID of a restore or a rejoin. */
const setAsideItem = z.object({ path, operation: z.string().max(64), sizeBytes });

/** A run of `snapshot restore-keys`. Written before the first key and at the end. */
const restoreKeysEvent = z.object({
  event: z.literal('restore-keys'),
  stage: z.enum(['begun', 'done', 'failed']),
  /** The snapshot ID, or the path from the command line. */
  snapshot: path,
  /** The hash of the snapshot file. */
  sha256: sha256Hex,
  clusterId: etcdId,
  /** Number of planned keys. */
  keys: z.int().nonnegative(),
  /** Number of planned keys that replace a different value. */
  overwrites: z.int().nonnegative(),
  /**
   * The results at the end: written, skipped or not reached, and without a response from etcd.
   * Their sum is `keys`.
   */
  written: z.int().nonnegative().optional(),
  skipped: z.int().nonnegative().optional(),
  uncertain: z.int().nonnegative().optional(),
  /** Flags that accept a risk, for example `--overwrite`. */
  accepting: z.array(z.string().max(32)).max(8).optional(),
  requestedBy,
  reason: reason.optional(),
});

/** The event as the command sends it to the agent. Only the agent writes the log. */
export const restoreKeysNote = restoreKeysEvent.omit({ event: true }).strict();
export type RestoreKeysNote = z.infer<typeof restoreKeysNote>;

/** The events in the audit log of a host. Events of operations are derived from their journals. */
export const auditEvent = z.discriminatedUnion('event', [
  z.object({
    event: z.literal('operation-opened'),
    operation: operationId,
    planHash: sha256Hex,
    coordinator: agentName,
    requestedBy,
    /** The reason for skipping the hash check. */
    reason: reason.optional(),
    /** Hosts that the operator declared dead. */
    without: z.array(agentName).optional(),
    /** Flags that accept a risk, for example `--discard-current`. */
    accepting: z.array(z.string()).optional(),
    /** The restored snapshot. Missing for an undo. */
    snapshot: z.object({ id: snapshotId, sha256: sha256Hex, revision, sizeBytes }).optional(),
    /** The finished operation that this undo reverts. */
    undoes: operationId.optional(),
  }),
  z.object({
    event: z.literal('operation-decided'),
    operation: operationId,
    slot: ballotSlot,
    decision: ballotDecision,
    /** The epoch of the coordinator that made the decision. */
    epoch,
  }),
  /**
   * Another host became the coordinator. `order` is set if the operator decided without a majority.
   */
  z.object({
    event: z.literal('operation-taken-over'),
    operation: operationId,
    epoch,
    requestedBy: requestedBy.optional(),
    order: takeoverOrder.optional(),
  }),
  /** A request from an operator that the coordinator on this host accepted. */
  z.object({
    event: z.literal('operation-requested'),
    operation: operationId,
    kind: z.string().max(32),
    without: z.array(agentName),
    requestedBy,
  }),
  z.object({
    event: z.literal('operation-ended'),
    operation: operationId,
    outcome: operationEnd,
    failure: failure.optional(),
  }),
  /** The operator released this host from a restore, a rejoin or a hold. */
  z.object({
    event: z.literal('host-released'),
    stage: z.enum(['begun', 'done', 'failed']),
    operation: z.string().max(64),
    requestedBy,
    reason: reason.optional(),
  }),
  z.object({
    event: z.literal('hook-ended'),
    operation: operationId,
    hook: hookName,
    /** The outcome that started the command. */
    after: operationEnd.optional(),
    outcome: z.enum(['done', 'failed']),
    reason: reason.optional(),
  }),
  z.object({
    event: z.literal('snapshot-deleted'),
    snapshot: snapshotId,
    sha256: sha256Hex,
    sizeBytes,
    requestedBy: requestedBy.optional(),
    /** True if it was the newest verified snapshot. */
    force: z.boolean(),
    /** True for an off-site copy. */
    offsite: z.literal(true).optional(),
  }),
  /** An operator pinned a snapshot. Without a reason, the pin was removed. */
  z.object({
    event: z.literal('snapshot-pin'),
    snapshot: snapshotId,
    requestedBy,
    reason: reason.optional(),
    /** True for an off-site copy. */
    offsite: z.literal(true).optional(),
  }),
  /** An operator let this cluster write to an off-site store with the copies of another one. */
  z.object({ event: z.literal('store-taken-over'), location: z.string().max(4096), requestedBy }),
  /** An operator gave up these histories for the one that serves. */
  z.object({
    event: z.literal('history-accepted'),
    history: historyId,
    replaced: z.array(historyId),
    requestedBy,
  }),
  restoreKeysEvent,
  z.object({
    event: z.literal('set-aside-removal'),
    stage: z.enum(['begun', 'done', 'failed']),
    items: z.array(setAsideItem),
    requestedBy,
    reason: reason.optional(),
  }),
  z.object({
    event: z.literal('member'),
    /** `join` is a rejoin or a replacement. `new-cluster` allows the start of etcd without data. */
    action: z.enum(['join', 'fence', 'unfence', 'new-cluster']),
    stage: z.enum(['begun', 'done', 'failed']),
    /** The restore that superseded the member, or the rejoin. */
    operation: z.string().max(64).optional(),
    /** Start of the fence. */
    since: isoTime.optional(),
    memberId: etcdId.optional(),
    clusterId: etcdId.optional(),
    requestedBy: requestedBy.optional(),
    reason: reason.optional(),
  }),
  /** A token was issued or used, or a peer announced another agent or another key. */
  z.object({
    event: z.literal('agent-key'),
    action: z.enum(['invited', 'joined', 'refused', 'learned', 'forgotten']),
    /** The agent whose key it is. Missing for a token that any new host can use. */
    agent: agentName.optional(),
    certificateSha256: sha256Hex.optional(),
    /** The user who issued the token or removed the agent, or the peer. */
    by: requestedBy.optional(),
    replacesKey: z.boolean().optional(),
    reason: reason.optional(),
  }),
  /** A peer read data of this host or changed the cluster through it. */
  z.object({
    event: z.literal('peer-call'),
    /** The authenticated name. */
    peer: agentName,
    call: z.string().max(64),
    snapshot: snapshotId.optional(),
    /** The number of further equal calls in the minute after the previous line. */
    repeats: z.int().positive().optional(),
  }),
  /** An incomplete line before this line, from a crash during a write. */
  z.object({ event: z.literal('torn-line'), sizeBytes, sha256: sha256Hex }),
]);
export type AuditEvent = z.infer<typeof auditEvent>;

/** Returns an event of the log with today's names. Returns `undefined` for an event of a newer release. */
export function parseAuditEvent(event: unknown): AuditEvent | undefined {
  return auditEvent.safeParse(convertAuditEvent(event)).data;
}

export const AUDIT_VERSION = 1;

/** One line of `audit.jsonl`, in canonical JSON. Unknown events from newer releases are valid. */
const auditFields = z.object({
  /** Every version has the other fields, so that any release can continue the chain. */
  version: z.int().positive(),
  /** 1, 2, 3 …, across all audit files of a host. */
  seq: z.int().positive(),
  at: isoTime,
  /** `sha256` of the previous line. 64 zeros in the first line. */
  previous: sha256Hex,
  event: z.looseObject({ event: z.string().max(64) }),
  /** SHA-256 of all other fields in canonical JSON. */
  sha256: sha256Hex,
});
export const auditRecord = keepAsWritten(auditFields);
export type AuditRecord = z.infer<typeof auditRecord>;

/** Identifies the last line that the agent wrote. */
export const auditHead = auditFields.pick({ seq: true, at: true, sha256: true });
export type AuditHead = z.infer<typeof auditHead>;

/** `audit-head.json`, next to the log. */
export const auditHeadFile = auditHead.extend({ version: firstVersion });
