import type { OnBytes } from '../../../base/encodings/hash-file.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { ErrorCode } from '../../../base/errors/error-codes.ts';
import { runInThread, type ThreadOptions, type ThreadProgram } from '../../../base/threads/run-in-thread.ts';
import type { KeptState } from '../../../etcd/bbolt/page-file.ts';
import type { EtcdLogin } from '../../../etcd/client/connection/read-login.ts';
import type { KeyspaceFacts } from '../../../etcd/mvcc/buckets/keyspace-facts.ts';
import type { Membership } from '../../../etcd/mvcc/buckets/membership.ts';
import type { ChangesToCount } from '../../../etcd/mvcc/changes/changed-keys.ts';
import type { KeyspaceVerification } from '../../../etcd/mvcc/verify/verify-keyspace.ts';
import type { ChangedKeys } from '../../../formats/recovery/lost-keys.ts';
import type { EncryptionNeed } from '../../../formats/snapshot/encryption-keys.ts';
import type { LoginCheck } from './check-login.ts';
import type { TrailerCheck } from './trailer-hash.ts';
import type { FileToVerify, VERIFICATION_JOBS } from './verification-jobs.ts';

type Jobs = typeof VERIFICATION_JOBS;
type ResultOf<J extends keyof Jobs> = Awaited<ReturnType<Jobs[J]>>;

interface VerificationExtent {
  /** Also compute the values that `etcdutl snapshot status` prints. */
  readonly withStatus?: boolean;
  /** Verify this state of a file to which etcd writes. */
  readonly state?: KeptState;
  /** The revision for HashKV and the key count. Default: that of the file. */
  readonly revision?: number;
}

/** The raw result of a verification. `checkFile` and `checkStoredFile` evaluate it. */
export interface FileVerification {
  readonly bytes: TrailerCheck;
  /**
   * An error if the file cannot be read as a database: `SNAPSHOT_DAMAGED`,
   * `SNAPSHOT_NOT_A_DATABASE`.
   */
  readonly keyspace: KeyspaceVerification | AgentError;
}

/**
 * Reads database files in worker threads, so that the event loop stays responsive. Accepts any
 * file, also a damaged or hostile one, and never writes to it.
 *
 * All methods reject with `FILE_UNREADABLE` or the file system's error if the file cannot be read
 * to its end, with `THREAD_DIED`, or with the reason of the abort signal. These errors do not mean
 * that the file is damaged.
 */
export interface Verifier {
  /**
   * Verifies the structure of the whole file, and reads etcd's facts, the key count and HashKV.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`
   */
  verifyKeyspace(
    path: string,
    options: ThreadOptions & Pick<VerificationExtent, 'state' | 'revision'>,
  ): Promise<KeyspaceVerification>;
  /** Like `verifyKeyspace`, and checks SHA-256 and trailer in a second thread. */
  verifyFile(path: string, options: ThreadOptions & VerificationExtent): Promise<FileVerification>;
  /**
   * Reads etcd's facts from a few pages, without verifying the file.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`
   */
  readFacts(path: string, signal: AbortSignal): Promise<KeyspaceFacts>;
  /**
   * Like `readFacts`, and reads the member list from the same state of the file.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`
   */
  readFactsAndMembers(
    path: string,
    signal: AbortSignal,
  ): Promise<{ readonly facts: KeyspaceFacts; readonly membership: Membership }>;
  /**
   * Counts the keys that changed after a revision, without verifying the file.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED`, `SNAPSHOT_NOT_A_DATABASE`
   */
  countChangedKeys(path: string, changes: ChangesToCount, signal: AbortSignal): Promise<ChangedKeys>;
  /** Finds the encryption keys that the Kubernetes objects in the file need. See `findEncryptionNeeds`. */
  findEncryptionNeeds(path: string, signal: AbortSignal): Promise<EncryptionNeed[]>;
  /**
   * Checks a login against the users in the file, without verifying the file.
   *
   * @throws {AgentError} `SNAPSHOT_DAMAGED`
   */
  checkLogin(path: string, login: EtcdLogin | undefined, signal: AbortSignal): Promise<LoginCheck>;
}

/** Errors that mean that the file is damaged, not that reading failed. */
const DAMAGE_CODES: readonly ErrorCode[] = ['SNAPSHOT_DAMAGED', 'SNAPSHOT_NOT_A_DATABASE'];

export function openVerifier(program: ThreadProgram): Verifier {
  const run = async <J extends keyof Jobs>(
    job: J,
    path: string,
    options: ThreadOptions & VerificationExtent,
    isUrgent = false,
  ): Promise<ResultOf<J>> =>
    (await runInThread(program, { job, params: paramsOf(path, options), isUrgent }, options)) as ResultOf<J>;
  const look = async <J extends keyof Jobs>(
    job: J,
    params: Parameters<Jobs[J]>[0],
    signal: AbortSignal,
  ): Promise<ResultOf<J>> =>
    (await runInThread(program, { job, params, isUrgent: true }, { signal })) as ResultOf<J>;
  return {
    verifyKeyspace: async (path, options) =>
      await run('verify-keyspace', path, options, await look('is-small', { path }, options.signal)),
    readFacts: (path, signal) => look('read-facts', { path }, signal),
    readFactsAndMembers: (path, signal) => look('read-facts-and-members', { path }, signal),
    findEncryptionNeeds: (path, signal) => run('find-encryption-needs', path, { signal }),
    countChangedKeys: (path, changes, signal) => look('count-changed-keys', { path, ...changes }, signal),
    checkLogin: (path, login, signal) => look('check-login', { path, login }, signal),
    verifyFile: async (path, { signal, onBytes, withStatus = false }) => {
      if (await look('is-small', { path }, signal)) {
        const bytes = await run('hash-file', path, { signal }, true);
        const keyspace = await run('verify-keyspace', path, { signal, withStatus }, true).catch(
          damageOrThrow,
        );
        onBytes?.(bytes.sizeBytes);
        signal.throwIfAborted();
        return { bytes, keyspace };
      }
      const failed = new AbortController();
      const both = AbortSignal.any([signal, failed.signal]);
      const [hashing, walking] = combineProgress(onBytes);
      const reading = [
        run('hash-file', path, { signal: both, onBytes: hashing.onBytes }).finally(hashing.end),
        run('verify-keyspace', path, { signal: both, onBytes: walking.onBytes, withStatus })
          .finally(walking.end)
          .catch(damageOrThrow),
      ] as const;
      try {
        const [bytes, keyspace] = await Promise.all(reading);
        onBytes?.(bytes.sizeBytes);
        signal.throwIfAborted();
        return { bytes, keyspace };
      } catch (error) {
        failed.abort(error);
        await Promise.allSettled(reading);
        throw error;
      }
    },
  };
}

function paramsOf(path: string, { withStatus = false, state, revision }: VerificationExtent): FileToVerify {
  return { path, withStatus, state, ...(revision === undefined ? {} : { revision }) };
}

/** Returns an error that means a damaged file. Throws any other error again. */
export function damageOrThrow(error: unknown): AgentError {
  if (error instanceof AgentError && DAMAGE_CODES.includes(error.code)) return error;
  throw error;
}

interface Reading {
  readonly onBytes: OnBytes;
  /**
   * Ignores this reader from now on. A verification ends before the last byte, as it skips free
   * pages.
   */
  readonly end: () => void;
}

/** Reports the progress of the slower of two readers. */
function combineProgress(onBytes: OnBytes = () => undefined): [Reading, Reading] {
  const done = [0, 0];
  const reading = (index: 0 | 1): Reading => ({
    onBytes: (bytes) => {
      done[index] = bytes;
      onBytes(Math.min(...done));
    },
    end: () => {
      done[index] = Number.MAX_SAFE_INTEGER;
    },
  });
  return [reading(0), reading(1)];
}
