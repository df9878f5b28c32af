import { readFile, readlink, stat } from 'node:fs/promises';
import { basename } from 'node:path';
import { messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { commandLineOf } from '../../procfs/open-files.ts';
import { effectiveIdIn, processIds } from '../../procfs/process-identity.ts';

/**
 * An etcd process as /proc shows it. Values that this user cannot read are `undefined` and listed
 * in `unread`.
 */
export interface EtcdProcess {
  readonly pid: number;
  readonly argv: readonly string[];
  readonly uid: number;
  readonly gid: number;
  readonly environment: Readonly<Record<string, string>> | undefined;
  readonly workingDirectory: string | undefined;
  readonly program: string | undefined;
  /**
   * The service from the control group of the process, and whether a user's service manager runs
   * it.
   */
  readonly unit: { readonly name: string; readonly ofUser: boolean } | undefined;
  /**
   * The process runs in a container (it has another root directory). Its paths are paths in that
   * container.
   */
  readonly contained: boolean;
  /** For example `environ (EACCES)`. */
  readonly unread: readonly string[];
}

/** Returns the process IDs of all programs with the name `etcd`, except gateways and proxies. */
export async function listEtcds(): Promise<number[]> {
  return await listPrograms(isEtcdCommand);
}

/** Whether `listEtcds` would return this process. */
export async function isEtcdProcess(pid: number): Promise<boolean> {
  return isEtcdCommand(await commandLineOf(pid));
}

function isEtcdCommand([program = '', first = '']: readonly string[]): boolean {
  return basename(program) === 'etcd' && !['gateway', 'grpc-proxy'].includes(first);
}

/** Returns the IDs of the processes with such a command line, in ascending order. */
export async function listPrograms(isWanted: (argv: readonly string[]) => boolean): Promise<number[]> {
  const pids: number[] = [];
  for (const pid of await processIds()) {
    if (isWanted(await commandLineOf(pid))) pids.push(pid);
  }
  return pids.sort((left, right) => left - right);
}

/** False for a process in a container that has its own process IDs, and for one that this user cannot examine. */
export async function sharesProcessIds(pid: number): Promise<boolean> {
  const own = await readlink('/proc/self/ns/pid').catch(() => '');
  return (await readlink(`/proc/${pid}/ns/pid`).catch(() => undefined)) === own;
}

/** Returns `undefined` for an unknown process ID. */
export async function readEtcdProcess(pid: number): Promise<EtcdProcess | undefined> {
  const argv = await commandLineOf(pid);
  if (argv.length === 0) return undefined;
  const unread: string[] = [];
  const tryRead = async <T>(name: string, read: (path: string) => Promise<T>): Promise<T | undefined> => {
    try {
      return await read(`/proc/${pid}/${name}`);
    } catch (error) {
      unread.push(`${name} (${systemCodeOf(error) ?? messageOf(error)})`);
      return undefined;
    }
  };
  const environment = await tryRead('environ', async (path) => variablesIn(await readFile(path, 'utf8')));
  const workingDirectory = await tryRead('cwd', (path) => readlink(path));
  const program = await tryRead('exe', (path) => readlink(path));
  const root = await tryRead('root', rootIdentity);
  const status = (await tryRead('status', (path) => readFile(path, 'utf8'))) ?? '';
  const cgroups = (await tryRead('cgroup', (path) => readFile(path, 'utf8'))) ?? '';
  return {
    pid,
    argv,
    uid: effectiveIdIn(status, 'Uid'),
    gid: effectiveIdIn(status, 'Gid'),
    environment,
    workingDirectory,
    program,
    unit: unitOf(cgroups),
    contained: root !== undefined && root !== (await rootIdentity('/')),
    unread,
  };
}

async function rootIdentity(path: string): Promise<string> {
  const { dev, ino } = await stat(`${path}/`);
  return `${dev}:${ino}`;
}

/** Parses `NAME=value` entries with a zero byte between them. */
export function variablesIn(text: string): Record<string, string> {
  return Object.fromEntries(
    text.split('\0').flatMap((entry) => {
      const equals = entry.indexOf('=');
      return equals < 1 ? [] : [[entry.slice(0, equals), entry.slice(equals + 1)]];
    }),
  );
}

/**
 * Returns the innermost service from the text of /proc/PID/cgroup (cgroup v1 or v2).
 * `user@1000.service` is the service manager of a user, and a service below it belongs to that
 * manager.
 */
export function unitOf(cgroups: string): EtcdProcess['unit'] {
  for (const line of cgroups.split('\n')) {
    const path = /^(?:0::|\d+:name=systemd:)(\/.*)$/.exec(line)?.[1] ?? '';
    const services = path.split('/').filter((part) => part.endsWith('.service'));
    const name = services.at(-1);
    if (name === undefined) continue;
    const ofUser = services.some((service) => /^user@\d+\.service$/.test(service));
    if (ofUser && services.length === 1) continue;
    return { name: name.replace(/^_/, ''), ofUser };
  }
  return undefined;
}
