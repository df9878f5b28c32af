import { randomBytes } from 'node:crypto';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { withTimeLimit } from '../../../base/time/time-limit.ts';
import { ABANDONED_PROBE_MS } from '../remote/remote-store.ts';
import type { S3Bucket, WriteCondition } from './s3-bucket.ts';
import { answerOf, isUnsupported } from './s3-errors.ts';
import {
  abortUpload,
  beginUpload,
  findUploads,
  listParts,
  PART_BYTES,
  sendCompletion,
  sendPart,
} from './s3-upload.ts';

/** Another host aborts an upload only when its own check has passed, so each new attempt has fewer rivals. */
const MAX_ATTEMPTS = 3;
const ABORT_LIMIT_MS = 4000;
/** How long the uploads of other hosts get to end by themselves. */
const WAIT_STEPS = 6;
const WAIT_STEP_MS = 500;

/** No part has this ETag, so no server can make an object of these parts. */
const WRONG_PARTS = [{ PartNumber: 1, ETag: `"${'0'.repeat(32)}"` }];

export interface UploadProbe {
  readonly bucket: S3Bucket;
  readonly name: string;
  readonly clock: Clock;
  readonly storeNowMs: () => number;
  /** Called before and after the large request. */
  readonly onSending: (isSending: boolean) => void;
}

/**
 * Makes the requests of an upload in parts, with one part of the real size, and aborts the upload. It
 * does that also after an error, and after an abort of the signal.
 *
 * @returns The IDs of recent uploads of this name that began before. See `removeEarlierUploads`.
 */
export async function probeUpload(probe: UploadProbe, signal: AbortSignal): Promise<string[]> {
  const earlier = await removeAbandoned(probe, signal);
  await requireRightToAbort(probe, signal);
  const bytes = randomBytes(PART_BYTES);
  for (let attempt = 1; ; attempt += 1) {
    try {
      await uploadAndAbort(probe, bytes, signal);
      return earlier;
    } catch (error) {
      if (answerOf(error)?.name !== 'NoSuchUpload' || attempt >= MAX_ATTEMPTS) throw error;
    }
  }
}

/**
 * Aborts what a killed check has left. Nothing tells it from the upload of a host that checks at the
 * same time. That one began before this host's, so it usually ends first. If not, its host tries again.
 */
export async function removeEarlierUploads(
  probe: UploadProbe,
  earlier: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  let left = earlier;
  for (let step = 0; step < WAIT_STEPS && left.length > 0; step += 1) {
    await probe.clock.sleep(WAIT_STEP_MS, signal);
    const uploads = await findUploads(probe.bucket, probe.name, signal);
    left = earlier.filter((id) => uploads.some(({ uploadId }) => uploadId === id));
  }
  for (const uploadId of left) await abortIfPresent(probe, uploadId, signal);
}

/** Returns the IDs of the other uploads. */
async function removeAbandoned(probe: UploadProbe, signal: AbortSignal): Promise<string[]> {
  const recent: string[] = [];
  for (const { uploadId, beganAtMs = Infinity } of await findUploads(probe.bucket, probe.name, signal)) {
    if (probe.storeNowMs() - beganAtMs < ABANDONED_PROBE_MS) recent.push(uploadId);
    else await abortIfPresent(probe, uploadId, signal);
  }
  return recent;
}

/** Asks with an ID that no upload has. Without this permission, each check would leave a part. */
async function requireRightToAbort({ bucket, name }: UploadProbe, signal: AbortSignal): Promise<void> {
  await abortUpload(bucket, { name, uploadId: 'none' }, signal).catch(throwIfForbidden);
}

/** For a request about an upload that does not exist. Servers have many answers to it. */
function throwIfForbidden(error: unknown): void {
  const status = answerOf(error)?.status;
  if (status === undefined || status === 403 || status === 405 || isUnsupported(error)) throw error;
}

async function uploadAndAbort(probe: UploadProbe, bytes: Buffer, signal: AbortSignal): Promise<void> {
  const { bucket, name, onSending } = probe;
  const uploadId = await beginUpload(bucket, name, signal);
  const upload = { bucket, name, uploadId, needsMd5: true, throttle: undefined };
  const complete = (condition: WriteCondition): Promise<void> =>
    sendCompletion(upload, { parts: WRONG_PARTS, condition }, signal);
  let knowsCondition: boolean;
  try {
    await listParts(upload, signal);
    onSending(true);
    await sendPart(upload, { number: 1, bytes }, signal);
    onSending(false);
    knowsCondition = await complete({ IfNoneMatch: '*' }).then(() => true, knowsConditionAfter);
  } catch (error) {
    // The first error is the cause. The next check removes an upload that stays.
    await abortOwn(probe, uploadId).catch(() => undefined);
    throw error;
  }
  await abortOwn(probe, uploadId);
  // Without the condition, only the abort makes sure that the request replaces nothing.
  if (!knowsCondition) await complete({}).catch(throwIfForbidden);
}

/** A server checks the permission before the condition and the parts. Throws any other error. */
function knowsConditionAfter(error: unknown): boolean {
  if (isUnsupported(error)) return false;
  const { status = 0, name } = answerOf(error) ?? {};
  if ([409, 412].includes(status) || name === 'InvalidPart') return true;
  throw error;
}

/** Has its own time, because the time of the check can be over. */
async function abortOwn(probe: UploadProbe, uploadId: string): Promise<void> {
  const message = `${probe.bucket.location}: cannot abort the upload of ${probe.name}: the server does not answer`;
  const late = (): AgentError => new AgentError('REMOTE_UNAVAILABLE', message);
  const limit = { clock: probe.clock, timeoutMs: ABORT_LIMIT_MS, signal: new AbortController().signal, late };
  await withTimeLimit(limit, (signal) => abortIfPresent(probe, uploadId, signal));
}

async function abortIfPresent(
  { bucket, name }: UploadProbe,
  uploadId: string,
  signal: AbortSignal,
): Promise<void> {
  try {
    await abortUpload(bucket, { name, uploadId }, signal);
  } catch (error) {
    if (answerOf(error)?.name !== 'NoSuchUpload') throw error;
  }
}
