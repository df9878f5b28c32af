import { MessageChannel } from 'node:worker_threads';
import { changeIn } from '../../../base/disks/directory-access.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import {
  runInThread,
  type ThreadJob,
  type ThreadOptions,
  type ThreadProgram,
} from '../../../base/threads/run-in-thread.ts';
import { ThreadCalls } from '../../../base/threads/thread-calls.ts';
import type { RemoteSettings } from '../remote/remote-settings.ts';
import type {
  AccessToCheck,
  FilesToPublish,
  FileToDownload,
  SessionMethods,
  StoreAccess,
  StoreJob,
} from './remote-job-types.ts';
import { StoreSession } from './store-session.ts';

type Without<J extends StoreJob> = Omit<J, 'store'>;
type Priority = Pick<ThreadJob, 'keepsPriority'>;

/**
 * Calls a remote store in a thread of its own, one for each call. So the agent never loads the AWS SDK, and a file server
 * that hangs does not block it.
 *
 * All methods reject with the codes of `RemoteStore`, with `DIRECTORY_UNRESPONSIVE`, `THREAD_DIED`, or the reason of an
 * aborted signal.
 */
export class RemoteCalls {
  readonly #program: ThreadProgram;
  readonly #store: RemoteSettings;

  /** @param program - See `remoteThreadProgram`. */
  constructor(program: ThreadProgram, store: RemoteSettings) {
    this.#program = program;
    this.#store = store;
  }

  /** Runs work with many small calls, all in one thread. The thread has ended when the promise settles. */
  async inSession<T>(
    signal: AbortSignal,
    work: (session: StoreSession) => Promise<T>,
    priority: Priority = {},
  ): Promise<T> {
    const { port1, port2: port } = new MessageChannel();
    const calls = new ThreadCalls<SessionMethods>(port1);
    const thread = this.#run('session', { port }, { signal, ports: [port] }, priority).catch(
      (error: unknown) => {
        calls.end(error);
      },
    );
    try {
      return await work(new StoreSession(calls));
    } finally {
      calls.end(new AgentError('CANCELLED', 'the work with the store has ended'));
      await thread;
    }
  }

  /**
   * Uploads a large file, and then stores small ones, in this order. After a failure, a part of them is stored, and the same
   * call continues.
   *
   * @returns For each small file, whether it was stored. False if its name is taken.
   */
  async publishFiles(files: Without<FilesToPublish>, options: ThreadOptions): Promise<boolean[]> {
    return (await this.#run('publish-files', files, options)) as boolean[];
  }

  /**
   * Downloads a file, and syncs it. After a failure, the same call continues. The caller checks the SHA-256.
   *
   * @throws {AgentError} `REMOTE_FILE_UNKNOWN`, `SNAPSHOT_TRUNCATED`, `NO_SPACE`
   */
  async downloadFile(file: Without<FileToDownload>, options: ThreadOptions): Promise<void> {
    await this.#run('download-file', file, options);
  }

  /** Removes files. Does nothing for those that do not exist. */
  async removeFiles(names: readonly string[], options: ThreadOptions): Promise<void> {
    await this.#run('remove-files', { names }, options);
  }

  /** See `RemoteStore.removeUnfinishedUploads`. */
  async removeUnfinishedUploads(prefix: string, options: ThreadOptions): Promise<string[]> {
    return (await this.#run('remove-unfinished-uploads', { prefix }, options)) as string[];
  }

  /** Proves that fetches work, and with `mayWrite` uploads. See `RemoteStore.checkAccess`. */
  async checkAccess(signal: AbortSignal, { mayWrite }: Without<AccessToCheck>): Promise<StoreAccess> {
    return (await this.#run('check-access', { mayWrite }, { signal })) as StoreAccess;
  }

  async #run(job: string, params: object, options: ThreadOptions, priority: Priority = {}): Promise<unknown> {
    const store = this.#store;
    const run = async (changes: ThreadOptions): Promise<unknown> =>
      await runInThread(this.#program, { job, params: { ...params, store }, ...priority }, changes);
    if ('s3' in store) return await run(options);
    // Nothing in the thread notices that a file server hangs.
    return await changeIn(
      store.directory.path,
      async (signal, onProgress) => {
        const onBytes = (bytes: number): void => {
          onProgress();
          options.onBytes?.(bytes);
        };
        return await run({ ...options, signal, onBytes });
      },
      { signal: options.signal },
    );
  }
}
