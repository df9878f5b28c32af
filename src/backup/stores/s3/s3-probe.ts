import { DeleteObjectCommand } from '@aws-sdk/client-s3';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { Clock } from '../../../base/time/clock.ts';
import { withTimeLimit } from '../../../base/time/time-limit.ts';
import { CHECKED_PREFIX, requireOneReadable, samplesOf } from '../remote/probe-reading.ts';
import type { AccessOptions, RemoteStore } from '../remote/remote-store.ts';
import { contentMd5, type S3Bucket } from './s3-bucket.ts';
import { answerOf, isAboutKms, isArchived, withAdvice } from './s3-errors.ts';
import { listObjects, listUploads } from './s3-list.ts';
import { probeUpload, removeEarlierUploads, type UploadProbe } from './s3-probe-upload.ts';

/** The only object that the probe stores. No release lists it, because it is not below `snapshots/`. */
export const PROBE_NAME = 'lifeboat-probe.txt';
const PROBE_TEXT = Buffer.from('`lifeboat doctor` stores and reads this file. You can delete it.\n');
/** For requests that would change an object. None has this name. */
const UNUSED_NAME = 'access-check';

/** `doctor` waits 25 s for a check. The rest is for the start of the thread, and for the clean-up. */
export const PROBE_LIMIT_MS = 16_000;

/** One more than a full page, so that the server must continue its list. */
const MAX_LISTED = 1001;
/** For servers with short pages. */
const LIST_LIMIT_MS = 3000;

export interface S3Probe {
  readonly store: Pick<RemoteStore, 'putIfAbsent' | 'read'>;
  readonly bucket: S3Bucket;
  readonly clock: Clock;
  /** By the clock of the server, after its first response. */
  readonly storeNowMs: () => number;
}

/** See `RemoteStore.checkAccess`. */
export async function probeBucket(
  probe: S3Probe,
  { mayWrite, signal }: AccessOptions & { readonly signal: AbortSignal },
): Promise<boolean | undefined> {
  const { bucket, clock } = probe;
  let isSendingPart = false;
  const limit = { clock, signal, timeoutMs: PROBE_LIMIT_MS, late: () => tooSlow(bucket, isSendingPart) };
  if (!mayWrite) {
    await withTimeLimit(limit, async (limited) => {
      const samples = await listSamples(probe, limited);
      const names = samples.length > 0 ? samples : [PROBE_NAME];
      await requireOneReadable(probe.store, names, { signal: limited, isProof: isArchived });
    });
    return undefined;
  }
  const { canRemove, upload, earlier } = await withTimeLimit(limit, async (limited) => {
    await storeAndRead(probe, await listSamples(probe, limited), limited);
    const action = 'list the unfinished uploads';
    await listUploads({ bucket, prefix: CHECKED_PREFIX, action, signal: limited });
    const onSending = (isSending: boolean): void => {
      isSendingPart = isSending;
    };
    const ready: UploadProbe = { ...probe, name: await findWritableName(bucket, limited), onSending };
    return {
      canRemove: await askForRemoval(bucket, limited),
      upload: ready,
      earlier: await probeUpload(ready, limited),
    };
  });
  await removeEarlierUploads(upload, earlier, signal);
  return canRemove;
}

function tooSlow({ location }: S3Bucket, isSendingPart: boolean): AgentError {
  const limit = `${PROBE_LIMIT_MS / 1000} s`;
  const problem = isSendingPart
    ? `small requests work, but a part of 8 MiB did not arrive within ${limit}. The link is slow, or it drops large requests. An upload has more time: test one with \`lifeboat snapshot push\``
    : `the server did not answer the requests of the check within ${limit}. Check \`endpoint\`, and whether this host needs \`proxy\``;
  return new AgentError('REMOTE_UNAVAILABLE', `${location}: ${problem}`, { details: { isSendingPart } });
}

/** Reads the beginning of the list of copies. Returns some of its names. */
async function listSamples({ bucket, clock }: S3Probe, signal: AbortSignal): Promise<string[]> {
  const names: string[] = [];
  let endMs: number | undefined;
  const listing = { bucket, prefix: CHECKED_PREFIX, action: 'list the copies', signal };
  for await (const { name } of listObjects(listing)) {
    endMs ??= clock.now() + LIST_LIMIT_MS;
    if (names.push(name) >= MAX_LISTED || clock.now() > endMs) break;
  }
  return samplesOf(names);
}

async function storeAndRead(
  { store }: S3Probe,
  samples: readonly string[],
  signal: AbortSignal,
): Promise<void> {
  const isNew = await store.putIfAbsent(PROBE_NAME, PROBE_TEXT, signal).catch((error: unknown) => {
    // Another host stores it at this moment.
    if (answerOf(error)?.status === 409) return false;
    throw error;
  });
  try {
    const names = [PROBE_NAME, ...(isNew ? [] : samples)];
    await requireOneReadable(store, names, { signal, isProof: isArchived });
  } catch (error) {
    if (isNew || !isAboutKms(error)) throw error;
    throw withAdvice(error, `If new copies have another key, delete ${PROBE_NAME} in the bucket`);
  }
  // A policy can treat the copies differently. The oldest ones can have a key that is no longer in use.
  const isProof = (error: AgentError): boolean => isArchived(error) || isAboutKms(error);
  await requireOneReadable(store, samples, { signal, isProof });
}

/** Checks that this host may still create objects. Returns the name under which the server lets it try. */
async function findWritableName(bucket: S3Bucket, signal: AbortSignal): Promise<string> {
  try {
    await putNothing(bucket, PROBE_NAME, signal);
    return PROBE_NAME;
  } catch (error) {
    if (answerOf(error)?.status !== 403) throw error;
  }
  // Some servers refuse every write to an existing name, unless the host may delete.
  await putNothing(bucket, UNUSED_NAME, signal);
  return UNUSED_NAME;
}

/**
 * Sends a small object with a wrong MD5. A server checks the permissions first, and then stores nothing,
 * also if it ignores the condition. So a bucket with versions gets no new one.
 */
async function putNothing(bucket: S3Bucket, name: string, signal: AbortSignal): Promise<void> {
  const body = { content: PROBE_TEXT, md5: contentMd5(Buffer.from('other bytes')) };
  try {
    await bucket.create(name, signal, (condition) => bucket.put(name, body, { signal, condition }));
  } catch (error) {
    const { status = 0, name: answer = '' } = answerOf(error) ?? {};
    if (![409, 412].includes(status) && !['BadDigest', 'InvalidDigest'].includes(answer)) throw error;
  }
}

/** Returns whether this host may remove objects, or `undefined` if the server does not say. */
async function askForRemoval(bucket: S3Bucket, signal: AbortSignal): Promise<boolean | undefined> {
  const remove = (which: { readonly IfMatch: string } | { readonly VersionId: string }) =>
    bucket.call('remove', signal, (client, options) =>
      client.send(new DeleteObjectCommand({ ...bucket.object(UNUSED_NAME), ...which }), options),
    );
  try {
    // The condition prevents a mark for a deleted object.
    const { DeleteMarker, VersionId } = await remove({ IfMatch: '"none"' });
    // The server ignored it. Without the permission for this, the mark stays, and `doctor` warns anyway.
    if (DeleteMarker === true && VersionId !== undefined) await remove({ VersionId }).catch(() => undefined);
    return true;
  } catch (error) {
    const status = answerOf(error)?.status;
    if (status === undefined) throw error;
    if (status === 403) return false;
    // Any other answer is about the condition, and says nothing about the permission.
    return status === 404 || status === 412 ? true : undefined;
  }
}
