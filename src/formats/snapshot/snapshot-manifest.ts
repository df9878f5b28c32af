import * as z from 'zod';
import { parseStoredJson, type Schema, type UnusableText } from '../../base/encodings/stored-json.ts';
import { snapshotHistory } from '../cluster/history.ts';
import { convertManifest } from '../earlier-releases/first-shape.ts';
import { alarm, etcdId, isoTime, memberName, sha256Hex, versionText } from '../fields/identifiers.ts';

/** The version of `manifest.json`, which describes the snapshot file next to it. */
export const MANIFEST_VERSION = 1;

/**
 * `20261123T143000Z-<agent>-r<revision>-<6 hex>`. IDs sort by time, are unique across hosts and are
 * safe as file names. Names of other directories, such as `incoming` or `….removing`, do not match.
 */
const SNAPSHOT_ID = /^\d{8}T\d{6}Z-[0-9A-Za-z.-]{1,64}-r\d{1,16}-[0-9a-f]{6}$/;

/** The verification grades, see docs/architecture.md. `failed`: a verification found an error. */
export const GRADES = ['raw', 'hashed', 'booted', 'failed'] as const;
export type Grade = (typeof GRADES)[number];

const count = z.int().nonnegative();

const verification = z.object({
  grade: z.enum(GRADES),
  at: isoTime,
  /** The method of the verification, as text. */
  by: z.string().max(8192).exactOptional(),
  /**
   * True if the hash of the file is correct, but its content is wrong. The result then applies to
   * all copies.
   */
  ofContent: z.literal(true).exactOptional(),
});
export type SnapshotVerification = z.infer<typeof verification>;

/** The end of a member's log, all of which is in the snapshot. */
export const logEnd = z.object({
  /** The last raft entry. */
  term: count,
  index: count,
  /** All writes up to this revision were committed. The cluster can have replaced later ones. */
  committedRevision: count,
});
export type LogEnd = z.infer<typeof logEnd>;

/** How the replay that made a snapshot was compared with the live member. */
export const replayCheck = z.object({
  /** How many checkpoints of the member the replay met. */
  checkpoints: count,
  /** How many entries follow the last checkpoint. */
  uncheckedEntries: count,
  /** False if the base or a piece lacks the facts for a full check, as those of 0.2.0 do. */
  isFullyRecorded: z.boolean(),
});
export type ReplayCheck = z.infer<typeof replayCheck>;

/** What an import found beside the keys. */
export const importFacts = z.object({
  /** The members that the database lists. */
  members: z.array(z.object({ id: etcdId, name: memberName })).max(64),
  /** The hash of a database and its log, if the log was applied. Each replay gives other bytes. */
  directorySha256: sha256Hex.exactOptional(),
  /** Says that the log in the same data directory was not applied, and why. */
  logWarning: z.string().max(8192).exactOptional(),
  /** When a plan last asked for the file. Missing if it stays: after `snapshot import` or a restore. */
  plannedAt: isoTime.exactOptional(),
});
export type ImportFacts = z.infer<typeof importFacts>;

export const snapshotManifest = z.object({
  version: z.literal(MANIFEST_VERSION),
  id: z.string().regex(SNAPSHOT_ID, 'is not a snapshot ID').max(128),
  kind: z.enum(['streamed', 'copied', 'imported']),
  /**
   * True if the file ends with the SHA-256 that etcd appends.
   */
  hasTrailer: z.boolean(),
  grade: z.enum(GRADES),
  /** The newest verification of each grade and method. */
  verifications: z.array(verification).max(64),
  /** The hash of the complete file, including the trailer. */
  sha256: sha256Hex,
  sizeBytes: count,
  revision: count,
  compactRevision: z.int().exactOptional(),
  consistentIndex: count.exactOptional(),
  /** For a copy: number of WAL entries after `consistentIndex` at the time of the copy. */
  walEntriesNewer: count.exactOptional(),
  /** For a copy with all entries of its member's log. */
  logEnd: logEnd.exactOptional(),
  history: snapshotHistory.exactOptional(),
  replayCheck: replayCheck.exactOptional(),
  imported: importFacts.exactOptional(),
  /** Live keys at `revision`. */
  keyCount: count.exactOptional(),
  /** The HashKV that a member with this data returns at `revision`. */
  hashKv: z
    .object({ hash: count.max(0xffff_ffff), revision: count, compactRevision: z.int() })
    .exactOptional(),
  alarms: z.array(alarm).max(64),
  leaseCount: count.exactOptional(),
  authEnabled: z.boolean().exactOptional(),
  clusterId: etcdId.exactOptional(),
  memberId: etcdId.exactOptional(),
  memberName: memberName.exactOptional(),
  etcdVersion: versionText.exactOptional(),
  /**
   * The versions in the database: the storage version (etcd 3.6 and later) and the cluster version.
   */
  storageVersion: versionText.exactOptional(),
  clusterVersion: versionText.exactOptional(),
  takenAt: isoTime,
  durationMs: z.number().nonnegative().exactOptional(),
  /** The agent that took the snapshot. Downloads from a peer keep this name. */
  agent: z.string().max(256),
  method: z.enum(['stream', 'pinned-copy', 'plain-copy', 'offline-copy', 'import']),
  /** True if the file shares disk blocks with the original database (reflink). */
  reflinked: z.boolean().exactOptional(),
  trigger: z.enum(['schedule', 'manual', 'restore', 'import']),
  note: z.string().max(8192).exactOptional(),
  /**
   * True for the last snapshot of a history that its cluster does not continue. Retention
   * keeps this snapshot for good.
   */
  endsHistory: z.literal(true).exactOptional(),
  /** Set by the agent that downloaded the snapshot: the peer that sent it. */
  receivedFrom: z.string().max(256).exactOptional(),
  /** Set by an operator: retention keeps the snapshot until the pin is removed. */
  pin: z.object({ at: isoTime, reason: z.string().min(1).max(1024) }).exactOptional(),
});

const storedManifest = z.preprocess(convertManifest, snapshotManifest);

export type SnapshotManifest = z.infer<typeof snapshotManifest>;
export type SnapshotTrigger = SnapshotManifest['trigger'];

/** Checks a snapshot ID from a peer or an operator before it is used in a path. */
export function isSnapshotId(text: string): boolean {
  return SNAPSHOT_ID.test(text);
}

export type ParsedManifest<M = SnapshotManifest> =
  { readonly ok: true; readonly manifest: M } | ({ readonly ok: false } & UnusableText);

/**
 * Parses a manifest. Returns problems instead of throwing, so that a list can include damaged
 * manifests.
 */
export function parseManifest(text: string): ParsedManifest {
  return parseManifestAs(storedManifest, text);
}

/** Like `parseManifest`, for a manifest with more fields. */
export function parseManifestAs<T>(schema: Schema<T>, text: string): ParsedManifest<T> {
  const found = parseStoredJson(text, schema, 'manifest');
  return found.state === 'read' ? { ok: true, manifest: found.value } : { ok: false, ...found };
}

/** Formats a manifest as readable JSON. Throws if the manifest is invalid. */
export function formatManifest(manifest: SnapshotManifest): string {
  return `${JSON.stringify(snapshotManifest.parse(manifest), undefined, 2)}\n`;
}
