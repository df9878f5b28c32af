import { availableParallelism } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { isLoopback } from '../../../base/text/loopback.ts';
import { CONTAINER_HOST } from '../../../etcd/client/connection/endpoint.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import { variablesIn } from '../../discovery/launch/etcd-processes.ts';
import type { ToHost } from '../../discovery/launch/launch-on-host.ts';
import type { EtcdLaunch } from '../../discovery/launch/launch.ts';
import { unwrapLaunch } from '../../discovery/launch/unwrap-launch.ts';
import { mountAbove } from '../../procfs/mount-table.ts';

/** Returns the first process of the container, if it has one. */
export function pidOfContainer(facts: ContainerFacts | undefined): number | undefined {
  const { Status = '', Pid = 0 } = facts?.State ?? {};
  return ['running', 'paused', 'stopping'].includes(Status) && Pid > 0 ? Pid : undefined;
}

export function addressOfContainer({ NetworkSettings }: ContainerFacts): string | undefined {
  return Object.values(NetworkSettings.Networks ?? {}).find(({ IPAddress }) => IPAddress !== '')?.IPAddress;
}

/** Returns the host's paths of the bind mounts and the volumes. */
export function volumesOf({ Mounts }: ContainerFacts): string[] {
  return (Mounts ?? []).filter(({ Type }) => Type !== 'tmpfs').map(({ Source }) => Source);
}

export function toHostOf({ Mounts }: ContainerFacts): ToHost {
  const mounts = (Mounts ?? []).map((mount) => ({ ...mount, mountPoint: resolve(mount.Destination) }));
  return (path) => {
    const mount = mountAbove(mounts, path);
    if (mount === undefined || mount.Type === 'tmpfs') return undefined;
    return join(mount.Source, relative(mount.mountPoint, path));
  };
}

/** Returns the command of the container, with its own paths. */
export function launchInside({ Path, Args, Config }: ContainerFacts): EtcdLaunch {
  // Podman repeats a command of one word as its argument.
  const argv = Args.length === 1 && Args[0] === Path ? [Path] : [Path, ...Args];
  const launch = {
    argv,
    environment: variablesIn(Config.Env.join('\0')),
    workingDirectory: Config.WorkingDir || '/',
  };
  return unwrapLaunch(launch, {
    hostName: launch.environment['HOSTNAME'] ?? '',
    processors: availableParallelism(),
  });
}

/** Returns the URLs at which the host reaches these listeners of the container. */
export function urlsFromHost({ HostConfig }: ContainerFacts, listenUrls: readonly string[]): string[] {
  if (HostConfig.NetworkMode === 'host') return [...listenUrls];
  return listenUrls.flatMap((url) => {
    const [, scheme = '', host = '', port = ''] = /^(https?):\/\/(.*):(\d+)$/.exec(url) ?? [];
    if (scheme === '' || isLoopback(host)) return [];
    // Without a fixed port, the engine chooses another one at each start.
    const published = HostConfig.PortBindings?.[`${port}/tcp`]?.find(({ HostPort }) =>
      /^[1-9]\d*$/.test(HostPort),
    );
    if (published === undefined) return `${scheme}://${CONTAINER_HOST}:${port}`;
    return `${scheme}://${hostInUrl(published.HostIp)}:${published.HostPort}`;
  });
}

function hostInUrl(address: string): string {
  return address.includes(':') ? `[${address}]` : address || '0.0.0.0';
}
