import { AgentError } from '../../base/errors/agent-error.ts';
import { etcdToRun, type ProgramSources } from '../discovery/programs/etcd-to-run.ts';
import { lowPriority } from './low-priority.ts';

export interface EtcdPrograms {
  readonly etcd: { readonly path: string; readonly version: string };
  /** Prefix for the command line of etcd. */
  readonly launcher: readonly string[];
}

/**
 * Finds the etcd that a restore would start on this host.
 *
 * @param running - The version of the running member, if it responds.
 * @throws {AgentError} `TEST_RESTORE_UNAVAILABLE` if it is missing; `CANCELLED`.
 */
export async function findPrograms(
  launch: ProgramSources,
  running: string | undefined,
  signal: AbortSignal,
): Promise<EtcdPrograms> {
  const { path, version } = await etcdToRun(launch, running, signal);
  if (path !== undefined && version !== undefined)
    return { etcd: { path, version }, launcher: await lowPriority(launch.searchPath, signal) };
  const needed = running === undefined ? 'etcd' : `etcd ${running}`;
  throw new AgentError(
    'TEST_RESTORE_UNAVAILABLE',
    `no program for ${needed} found on this host. Set \`etcd.binary\` in the configuration`,
  );
}
