import { lchown, mkdir, readdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { spawnDetached } from '../../base/processes/spawn-detached.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdLimits } from '../../formats/recovery/messages.ts';
import { commandAs, userOfProgram, type OtherUser } from '../discovery/programs/other-user.ts';
import { endsWithin, identifyOrGone, signalEtcd, type DetachedEtcd } from '../supervisor/detached-etcd.ts';
import { errorLines } from '../supervisor/error-lines.ts';
import { lastLogLines } from '../supervisor/log-file.ts';
import { CLIENT_SOCKET, etcdFlags } from './etcd-flags.ts';

interface BootOptions {
  readonly program: string;
  readonly launcher: readonly string[];
  /** Working directory for sockets and log. `bootEtcd` creates it. */
  readonly directory: string;
  /** If it does not exist, etcd starts a new cluster. */
  readonly dataDir: string;
  readonly limits?: EtcdLimits;
  /** They follow those of `etcdFlags`, and win over them. */
  readonly flags?: readonly string[];
  readonly clock: Clock;
}

/** An etcd that only this agent can reach. */
export interface TemporaryEtcd extends AsyncDisposable {
  readonly pid: number;
  readonly endpoint: string;
  /** Resolves when etcd ends, with its exit status or signal. */
  readonly ended: Promise<string>;
  /** Returns the error lines from its log, or the last lines. */
  errorLines(): Promise<string>;
  /**
   * Stops etcd cleanly, so that all data is in its files. Returns false if it still runs after 30
   * seconds.
   */
  stop(signal: AbortSignal): Promise<boolean>;
}

const STOP_TIMEOUT_MS = 30_000;
const KILL_TIMEOUT_MS = 10_000;

/**
 * Starts a temporary etcd. Disposing kills it. The endpoint uses `/proc/PID/cwd`, because a socket
 * address is limited to 108 bytes.
 *
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if the program cannot be started.
 */
export async function bootEtcd(options: BootOptions): Promise<TemporaryEtcd> {
  const { program, launcher, directory, dataDir, clock } = options;
  await mkdir(directory, { recursive: true, mode: 0o700 });
  const user = userOfProgram(program, [dataDir]);
  if (user !== undefined) {
    await mkdir(dataDir, { recursive: true, mode: 0o700 });
    for (const path of [directory, dataDir]) await handOver(path, user);
  }
  const flags = [...etcdFlags(dataDir, options.limits), ...(options.flags ?? [])];
  const logFile = join(directory, 'etcd.log');
  const startedAtMs = clock.now();
  const child = await spawnDetached({
    command: [...launcher, ...commandAs(user, [program, ...flags])],
    cwd: directory,
    logFile,
  });
  const { pid, ended } = child;
  const etcd: DetachedEtcd = { identity: await identifyOrGone(pid), startedAtMs, logFromByte: 0, ended };
  return {
    pid,
    endpoint: `unix:///proc/${pid}/cwd/${CLIENT_SOCKET}`,
    ended,
    errorLines: async () => errorLines(await lastLogLines(logFile)),
    stop: async (signal) => {
      await signalEtcd(etcd, 'SIGTERM');
      return await endsWithin(etcd, STOP_TIMEOUT_MS, clock, signal);
    },
    [Symbol.asyncDispose]: async () => {
      await kill(etcd, clock);
      if (user !== undefined) await handOver(dataDir, { uid: 0, gid: 0 });
    },
  };
}

/** Changes the owner of a tree from the top. Removes links, which root would follow later. */
async function handOver(directory: string, owner: Pick<OtherUser, 'uid' | 'gid'>): Promise<void> {
  await lchown(directory, owner.uid, owner.gid);
  for (const entry of await readdir(directory, { withFileTypes: true })) {
    const path = join(directory, entry.name);
    if (entry.isDirectory()) await handOver(path, owner);
    else await (entry.isFile() ? lchown(path, owner.uid, owner.gid) : rm(path));
  }
}

async function kill(etcd: DetachedEtcd, clock: Clock): Promise<void> {
  await signalEtcd(etcd, 'SIGKILL');
  if (await endsWithin(etcd, KILL_TIMEOUT_MS, clock, new AbortController().signal)) return;
  const { pid } = etcd.identity;
  throw new AgentError(
    'ETCD_STILL_RUNNING',
    `the temporary etcd (process ${pid}) is still running after SIGKILL`,
    {
      details: { pids: [String(pid)] },
    },
  );
}
