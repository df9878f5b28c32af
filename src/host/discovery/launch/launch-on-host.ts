import { resolve } from 'node:path/posix';
import { lookupOf } from './etcd-settings.ts';
import { configFileOf, readFlags, type EtcdLaunch } from './launch.ts';

/** Returns where an absolute path of a container is on the host, or `undefined` if it is only in the container. */
export type ToHost = (path: string) => string | undefined;

export interface LaunchOnHost {
  readonly launch: EtcdLaunch;
  /** The paths that are only in the container. They stay as they are. */
  readonly unmapped: readonly string[];
}

/** Only the flags of etcd: a start script can have other variables, such as ETCD_CONF_FILE. */
const PATH_FLAG = /^(data-dir|wal-dir|config-file|(peer-)?(client-)?(cert|key|crl|ca|trusted-ca)-file)$/;

/**
 * Returns the launch that runs the etcd of a container on the host, with the same files. The program is `etcd`, because its
 * path in the image means nothing on the host.
 */
export function launchOnHost(launch: EtcdLaunch, toHost: ToHost): LaunchOnHost {
  const unmapped = new Set<string>();
  const map = (flag: string, value: string): string => {
    if (!PATH_FLAG.test(flag) || value === '') return value;
    const path = resolve(launch.workingDirectory ?? '/', value);
    const found = toHost(path);
    if (found === undefined) unmapped.add(path);
    return found ?? path;
  };
  const complete = withDataDir(launch);
  const flags = [...readFlags(complete.argv)].map(([flag, value]) => `--${flag}=${map(flag, value)}`);
  const variables = Object.entries(launch.environment).map(([name, value]): [string, string] => {
    const flag = /^ETCD_(\w+)$/.exec(name)?.[1]?.toLowerCase().replaceAll('_', '-');
    return [name, map(flag ?? '', value)];
  });
  const onHost = {
    ...launch,
    argv: ['etcd', ...flags],
    environment: Object.fromEntries(variables),
    workingDirectory: '/',
    ...(launch.configFile === undefined ? {} : { configFile: mapFile(complete.configFile, map) }),
  };
  return { launch: onHost, unmapped: [...unmapped] };
}

/** The default data directory depends on the working directory of the container. */
function withDataDir(launch: EtcdLaunch): EtcdLaunch {
  const look = lookupOf(launch);
  if (look('data-dir') !== undefined) return launch;
  const dataDir = `${look('name')?.value ?? 'default'}.etcd`;
  if (configFileOf(launch) === undefined)
    return { ...launch, argv: [...launch.argv, `--data-dir=${dataDir}`] };
  return { ...launch, configFile: { ...(launch.configFile ?? {}), 'data-dir': dataDir } };
}

function mapFile(content: unknown, map: (flag: string, value: string) => string): unknown {
  if (typeof content !== 'object' || content === null || Array.isArray(content)) return content;
  return Object.fromEntries(
    Object.entries(content).map(([key, value]: [string, unknown]) => [
      key,
      typeof value === 'string' ? map(key, value) : mapFile(value, map),
    ]),
  );
}
