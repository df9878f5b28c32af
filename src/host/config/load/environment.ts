import type { CrashRequest } from '../../../base/tasks/crash-point.ts';

/** The settings from environment variables. All others are in the configuration file. */
export interface Environment {
  /** The search path for programs without an absolute path. */
  readonly path: string;
  /** LIFEBOAT_CONFIG: the configuration file. `--config` takes precedence. */
  readonly configFile?: string;
  /** The notification socket of systemd, if systemd started the agent. */
  readonly notifySocket?: string;
  /** The watchdog interval of systemd, in microseconds. `undefined` without a watchdog. */
  readonly watchdogUsec?: number;
  /** JOURNAL_STREAM: the device and inode of the connection to journald. */
  readonly journalStream?: string;
  /** The cache directory that systemd created for the agent (`CacheDirectory=`). */
  readonly cacheDirectory?: string;
  /** LIFEBOAT_CRASH_AT, _SIGNAL and _LIST: crash points for tests, see CONTRIBUTING.md. */
  readonly crash?: CrashRequest;
}

/**
 * Reads the environment and removes the variables of systemd from it. An etcd that inherited
 * NOTIFY_SOCKET would report itself ready on behalf of the agent.
 */
export function takeEnvironment(
  variables: NodeJS.ProcessEnv = process.env,
  pid: number = process.pid,
): Environment {
  const notifySocket = variables['NOTIFY_SOCKET'];
  const configFile = variables['LIFEBOAT_CONFIG'];
  const watchdogUsec = watchdogOf(variables, pid);
  const [cacheDirectory] = (variables['CACHE_DIRECTORY'] ?? '').split(':');
  for (const name of ['NOTIFY_SOCKET', 'WATCHDOG_USEC', 'WATCHDOG_PID'])
    Reflect.deleteProperty(variables, name);
  return {
    path: variables['PATH'] ?? '/usr/local/bin:/usr/bin:/bin',
    ...(isGiven(configFile) ? { configFile } : {}),
    ...(isGiven(notifySocket) ? { notifySocket } : {}),
    ...(watchdogUsec === undefined ? {} : { watchdogUsec }),
    ...journalOf(variables),
    ...(isGiven(cacheDirectory) ? { cacheDirectory } : {}),
    ...crashOf(variables),
  };
}

function journalOf({ JOURNAL_STREAM: journalStream }: NodeJS.ProcessEnv): Pick<Environment, 'journalStream'> {
  return isGiven(journalStream) ? { journalStream } : {};
}

/**
 * Like sd_watchdog_enabled(3): ignores the watchdog if WATCHDOG_PID is the ID of another process.
 */
function watchdogOf(variables: NodeJS.ProcessEnv, pid: number): number | undefined {
  const forPid = variables['WATCHDOG_PID'];
  if (isGiven(forPid) && Number(forPid) !== pid) return undefined;
  const usec = Number(variables['WATCHDOG_USEC']);
  return Number.isSafeInteger(usec) && usec > 0 ? usec : undefined;
}

function crashOf(variables: NodeJS.ProcessEnv): Pick<Environment, 'crash'> {
  const { LIFEBOAT_CRASH_AT: at, LIFEBOAT_CRASH_SIGNAL: signal, LIFEBOAT_CRASH_LIST: listFile } = variables;
  if (!isGiven(at) && !isGiven(listFile)) return {};
  return {
    crash: {
      ...(isGiven(at) ? { at } : {}),
      ...(isGiven(signal) ? { signal } : {}),
      ...(isGiven(listFile) ? { listFile } : {}),
    },
  };
}

function isGiven(value: string | undefined): value is string {
  return value !== undefined && value !== '';
}
