import { stat } from 'node:fs/promises';
import { pathExists } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { runCheckedCommand, runCommand } from '../../base/processes/run-command.ts';
import type { Config } from '../config/sections/config-schema.ts';
import { nameOfUser } from '../discovery/programs/user-names.ts';
import { showUnit } from '../discovery/systemd/show-unit.ts';
import { configuredKind } from '../supervisor-kinds/configured-kind.ts';
import { agentDropInPath } from './host-files.ts';

/** A user that etcd or the agent runs as. */
export interface AgentAccount {
  readonly user: string;
  readonly uid: number;
  /** The user's primary group. systemd runs the agent with it. */
  readonly gid: number;
}

export const ROOT: AgentAccount = { user: 'root', uid: 0, gid: 0 };

const TIMEOUT_MS = 60_000;

/**
 * Returns the user of etcd. This is the user that its supervisor names, else the owner of the data directory. Without
 * either, it is root.
 *
 * @throws {AgentError} `ETCD_NOT_FOUND` if the unit does not exist; `SUPERVISOR_FAILED`; `COMMAND_FAILED` if the user does
 *   not exist.
 */
export async function accountOfEtcd(config: Config, signal: AbortSignal): Promise<AgentAccount> {
  const { dataDir, owner } = config.etcd;
  const name =
    (await configuredKind(config).etcdUser(signal)) ??
    (await ownerOf(dataDir)) ??
    owner?.split(':')[0] ??
    'root';
  return { user: name, uid: await idOf('--user', name, signal), gid: await idOf('--group', name, signal) };
}

/**
 * Reports whether the operator, and not `lifeboat init`, made the unit of the agent run as root.
 *
 * @throws {AgentError} `SUPERVISOR_FAILED`
 */
export async function runsAsRootByChoice(agentUnit: string, signal: AbortSignal): Promise<boolean> {
  const { loadState, user } = await showUnit(agentUnit, 'systemctl', signal);
  if (loadState !== 'loaded' || !['', 'root', '0'].includes(user)) return false;
  return !/^User=root$/m.test((await readTextIfPresent(agentDropInPath(agentUnit))) ?? '');
}

async function ownerOf(path: string): Promise<string | undefined> {
  return (await pathExists(path)) ? await nameOfUser((await stat(path)).uid) : undefined;
}

async function idOf(which: '--user' | '--group', name: string, signal: AbortSignal): Promise<number> {
  const { stdout } = await runCheckedCommand('id', [which, name], { signal, timeoutMs: TIMEOUT_MS });
  return Number(stdout.trim());
}

/** Reports whether the user can read a file, or enter and list a directory. False if it does not exist. */
export async function canRead(
  path: string,
  { user }: Pick<AgentAccount, 'user'>,
  signal: AbortSignal,
): Promise<boolean> {
  const args = ['-u', user, '--', 'test', '-r', path, '-a', '(', '!', '-d', path, '-o', '-x', path, ')'];
  return (await runCommand('runuser', args, { signal, timeoutMs: TIMEOUT_MS })).exitStatus === 0;
}
