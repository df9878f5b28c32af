import * as z from 'zod';
import { limitedRecord } from '../fields/limited-record.ts';
import { STOP_AT_FIRST_ERROR } from '../fields/parse-message.ts';

export interface ProtocolRange {
  readonly oldest: number;
  readonly newest: number;
}

/**
 * The protocol versions of this release. Raise `newest` when a message changes. `oldest` is at
 * most the version of the previous release. docs/formats.md says what each version means.
 */
export const PROTOCOL: ProtocolRange = { oldest: 1, newest: 4 };

/** The first release (d7b1167) announces version 1, but its messages differ. It counts as this version. */
export const FIRST_RELEASE_PROTOCOL = 0;

/** The maximum timeout of a request: one day. */
const MAX_REQUEST_MS = 86_400_000;

const MAX_MESSAGE_CHARS = 8192;
const MAX_DETAILS = 32;
const MAX_DETAIL_CHARS = 65_536;
const hex256 = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'must be 32 bytes in lower-case hex')
  .max(64);
const requestId = z.int().positive();

const hello = z.object({
  kind: z.literal('hello'),
  protocol: z.object({ oldest: z.int().positive(), newest: z.int().positive() }),
  agent: z.string().min(1).max(255),
  journalId: z.string().min(1).max(128),
  release: z.string().max(64),
  nonce: hex256,
  /**
   * Sent only by the accepting side, and only with a shared secret. See mesh/link/shared-secret.ts.
   */
  proof: hex256.optional(),
});

/**
 * The response of the dialling side to the hello. Empty with TLS, which has already verified the
 * agent.
 */
const proof = z.object({ kind: z.literal('proof'), proof: hex256.optional() });

/** The accepting side accepts the connection. Both sides can send requests now. */
const welcome = z.object({ kind: z.literal('welcome') });

const request = z.object({
  kind: z.literal('request'),
  /** Repeated in the response. Unique per link and direction. */
  id: requestId,
  method: z.string().min(1).max(128),
  params: z.unknown().optional(),
  /** After this time, both sides abort the request. */
  timeoutMs: z.int().positive().max(MAX_REQUEST_MS),
});

const response = z.object({ kind: z.literal('response'), id: requestId, result: z.unknown().optional() });

const detailList = z.array(z.string().max(MAX_DETAIL_CHARS)).max(1024);
const detail = z.union([z.string().max(MAX_DETAIL_CHARS), z.number(), z.boolean(), detailList]);

const failure = z.object({
  kind: z.literal('failure'),
  /**
   * Missing if the failure belongs to no request: the link was rejected, or a frame had no valid
   * ID.
   */
  id: requestId.optional(),
  code: z.string().max(64),
  message: z.string().max(MAX_MESSAGE_CHARS),
  // Ignore unexpected details from a newer release, but keep the message.
  details: limitedRecord(MAX_DETAILS, detail).catch({}),
  retryable: z.boolean(),
});

/** The sender no longer waits for the response. */
const cancel = z.object({ kind: z.literal('cancel'), id: requestId });

export const meshFrame = z.discriminatedUnion('kind', [
  hello,
  proof,
  welcome,
  request,
  response,
  failure,
  cancel,
]);
const outline = z.object({ kind: z.string().max(64), id: requestId.optional().catch(undefined) });
const KINDS: ReadonlySet<string> = new Set(meshFrame.options.map((option) => option.shape.kind.value));

export type MeshFrame = z.infer<typeof meshFrame>;
export type HelloFrame = z.infer<typeof hello>;
export type RequestFrame = z.infer<typeof request>;
export type FailureFrame = z.infer<typeof failure>;

/** A valid frame, or the problem with kind and ID for the response. */
export type DecodedFrame =
  | { readonly fault?: never; readonly frame: MeshFrame }
  | { readonly fault: 'not-json'; readonly problem: string }
  | {
      readonly fault: 'unknown-kind' | 'invalid';
      readonly problem: string;
      readonly kind: string;
      readonly id?: number;
    };

/** Parses a frame. Never throws. Invalid frames are returned as faults. */
export function decodeFrame(text: string): DecodedFrame {
  let value: unknown;
  try {
    value = JSON.parse(text);
  } catch {
    return { fault: 'not-json', problem: 'the frame is not JSON' };
  }
  const parsed = meshFrame.safeParse(value, STOP_AT_FIRST_ERROR);
  if (parsed.success) return { frame: parsed.data };
  return faultOf(value, parsed.error.issues[0]);
}

function faultOf(value: unknown, issue: z.core.$ZodIssue | undefined): DecodedFrame {
  const seen = outline.safeParse(value);
  if (!seen.success) return { fault: 'unknown-kind', problem: 'the frame has no kind', kind: '' };
  const kind = seen.data.kind.slice(0, 64);
  const target = seen.data.id === undefined ? { kind } : { kind, id: seen.data.id };
  if (!KINDS.has(kind)) {
    return { fault: 'unknown-kind', problem: `unknown frame kind ${JSON.stringify(kind)}`, ...target };
  }
  const where = [kind, ...(issue?.path ?? [])].map(String).join('.');
  return { fault: 'invalid', problem: `${where}: ${issue?.message ?? 'invalid value'}`, ...target };
}

/**
 * Converts a frame to text. Throws a `TypeError` for values that JSON does not support (cycles,
 * bigint).
 */
export function encodeFrame(frame: MeshFrame): string {
  return JSON.stringify(frame);
}

/** Returns the newest protocol version that both sides support, or `undefined`. */
export function commonProtocol(ours: ProtocolRange, theirs: ProtocolRange): number | undefined {
  const newest = Math.min(ours.newest, theirs.newest);
  return newest >= Math.max(ours.oldest, theirs.oldest) ? newest : undefined;
}

/** `mesh.ticket`: requests a ticket for one download of one file. Used only without TLS. */
export const ticketParams = z.object({ fileId: z.string().min(1).max(128) });
export const ticketResult = z.object({ ticket: hex256 });
