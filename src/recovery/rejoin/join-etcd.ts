import { readFile } from 'node:fs/promises';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { spawnDetached } from '../../base/processes/spawn-detached.ts';
import type { Clock } from '../../base/time/clock.ts';
import { commandAs, pathFor } from '../../host/discovery/programs/other-user.ts';
import { processesUsing } from '../../host/procfs/open-files.ts';
import { sendSignal } from '../../host/procfs/process-identity.ts';
import type { LaunchForJoin } from '../../host/supervisor-kinds/supervisor-kind.ts';
import {
  endsWithin,
  identifyOrGone,
  signalEtcd,
  type DetachedEtcd,
} from '../../host/supervisor/detached-etcd.ts';
import { lastLogLines, logSizeBytes, rotateLog } from '../../host/supervisor/log-file.ts';
import { joinLaunch, type JoinSettings } from './join-launch.ts';

/** How the agent starts etcd once to join a cluster. */
export interface JoinEtcdOptions extends LaunchForJoin {
  /** An existing directory for etcd's join configuration and its log. */
  readonly stateDir: string;
  readonly clock: Clock;
}

interface Joining {
  /** The ID of the join. Marks the process, so that the agent finds it again after a crash. */
  readonly id: string;
  /** The settings that differ from the usual start of etcd. */
  readonly settings: JoinSettings;
}

const MARK = 'LIFEBOAT_JOIN';
const STOP_MS = 30_000;
const KILLED_MS = 10_000;
const LOOK_AGAIN_MS = 100;

/** Variables that systemd sets for the agent. etcd must not use them. */
const NOT_FOR_ETCD = { NOTIFY_SOCKET: undefined, WATCHDOG_PID: undefined, WATCHDOG_USEC: undefined };

/**
 * Runs etcd with the join configuration until `joined` resolves, then stops it. After that, etcd
 * finds its cluster in its log and ignores `--initial-cluster*`, so its systemd unit needs no
 * change.
 *
 * @throws {AgentError} `JOIN_FAILED`, with etcd's last log lines, if etcd stops by itself. Also the
 *   errors of `joined`. etcd is stopped in any case.
 */
export async function runEtcdToJoin(
  join: Joining,
  options: JoinEtcdOptions,
  joined: (signal: AbortSignal) => Promise<void>,
  signal: AbortSignal,
): Promise<void> {
  const { stateDir, clock } = options;
  const logFile = `${stateDir}/join-etcd.log`;
  const etcd = await spawn(join, options, logFile);
  const over = new AbortController();
  const both = AbortSignal.any([signal, over.signal]);
  try {
    const ended = etcd.ended.then((how) => {
      over.abort();
      return how;
    });
    const how = await Promise.race([ended, joined(both).then(() => undefined)]).catch(
      async (error: unknown) => {
        if (over.signal.aborted && !signal.aborted) return await ended;
        throw error;
      },
    );
    if (how === undefined) return;
    const logLines = await lastLogLines(logFile, etcd.logFromByte);
    throw new AgentError('JOIN_FAILED', `etcd stopped before it had joined the cluster: ${how}\n${logLines}`);
  } finally {
    over.abort();
    await end(etcd, clock);
  }
}

/**
 * Stops an etcd that `runEtcdToJoin` started before the agent crashed. Returns whether there was
 * one.
 */
export async function stopLeftoverEtcd(
  id: string,
  directories: readonly string[],
  clock: Clock,
  signal: AbortSignal,
): Promise<boolean> {
  let found = false;
  for (let attempt = 0; ; attempt += 1) {
    const left: number[] = [];
    for (const { pid } of await processesUsing(directories)) {
      if (await isMarked(pid, id)) left.push(pid);
    }
    if (left.length === 0) return found;
    found = true;
    for (const pid of left) sendSignal(pid, attempt * LOOK_AGAIN_MS < STOP_MS ? 'SIGTERM' : 'SIGKILL');
    await clock.sleep(LOOK_AGAIN_MS, signal);
  }
}

async function spawn(
  { id, settings }: Joining,
  { launch, asUser, otherUser, stateDir, clock }: JoinEtcdOptions,
  logFile: string,
): Promise<DetachedEtcd> {
  const configPath = `${stateDir}/join-etcd.json`;
  const { argv, environment, configFile } = joinLaunch(launch, settings, configPath);
  if (configFile !== undefined) await writeTextDurably(configPath, configFile);
  await rotateLog(logFile);
  const logFromByte = await logSizeBytes(logFile);
  const variables = Object.entries(environment).map(
    ([name, value]) => [name, otherUser && value !== undefined ? pathFor(otherUser, value) : value] as const,
  );
  const child = await spawnDetached({
    command: [...asUser, ...commandAs(otherUser, argv)],
    cwd: launch.workingDirectory ?? stateDir,
    logFile,
    env: { ...NOT_FOR_ETCD, ...Object.fromEntries(variables), [MARK]: id },
  });
  return {
    identity: await identifyOrGone(child.pid),
    startedAtMs: clock.now(),
    logFromByte,
    ended: child.ended,
  };
}

async function end(etcd: DetachedEtcd, clock: Clock): Promise<void> {
  // Wait even if the caller was cancelled, because no process may keep using the data.
  const never = new AbortController().signal;
  await signalEtcd(etcd, 'SIGTERM');
  if (await endsWithin(etcd, STOP_MS, clock, never)) return;
  await signalEtcd(etcd, 'SIGKILL');
  if (await endsWithin(etcd, KILLED_MS, clock, never)) return;
  throw new AgentError(
    'ETCD_STILL_RUNNING',
    `etcd process ${etcd.identity.pid} is still running after SIGKILL`,
  );
}

async function isMarked(pid: number, id: string): Promise<boolean> {
  try {
    return (await readFile(`/proc/${pid}/environ`, 'utf8')).split('\0').includes(`${MARK}=${id}`);
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EACCES'].includes(systemCodeOf(error) ?? '')) return false;
    throw error;
  }
}
