import { leadsElsewhere, mountsOf } from '../../procfs/mount-table.ts';
import type { FoundEtcd } from '../launch/found-etcd.ts';
import { configFileOf, type EtcdLaunch } from '../launch/launch.ts';
import { settingsOnHost } from './pod-etcd.ts';
import { toHostByMounts } from './pod-process.ts';

export const UNKNOWN_ENGINE =
  'runs in a container: its ports can differ on the host, and only `supervisor.kind: command` can control it';

/** Whether a process has other files than the host at one of these paths. */
export async function hasOwnPaths(pid: number, paths: readonly (string | undefined)[]): Promise<boolean> {
  const [inside, outside] = [await mountsOf(pid), await mountsOf('self')];
  return paths.some((path) => path !== undefined && leadsElsewhere(path, inside, outside));
}

/**
 * Returns the settings of an etcd in a container with the paths of the host. The data directory is
 * `undefined` if the host has no path to it.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the configuration file of etcd.
 */
export async function etcdOfContainer(
  pid: number,
  inside: EtcdLaunch,
): Promise<Pick<FoundEtcd, 'launch' | 'settings' | 'configFile' | 'contained' | 'unknown'>> {
  const toHost = toHostByMounts(await mountsOf(pid), await mountsOf('self'));
  const { unmapped, settings, ...onHost } = await settingsOnHost(inside, toHost);
  const hasUnreadFile = configFileOf(inside) !== undefined && onHost.configFile === undefined;
  const isOnHost = !hasUnreadFile && !unmapped.includes(settings.dataDir ?? '');
  return {
    ...onHost,
    settings: isOnHost ? settings : { ...settings, dataDir: undefined },
    contained: true,
    unknown: [
      `process ${pid} ${UNKNOWN_ENGINE}`,
      ...unmapped.map((path) => `the container of process ${pid} has ${path} on no volume of this host`),
    ],
  };
}
