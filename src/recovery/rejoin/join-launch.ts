import { configFileOf, readFlags, variableOf, type EtcdLaunch } from '../../host/discovery/launch/launch.ts';

/**
 * The command that starts etcd once to join. Only the flags that select the cluster and the log differ from its
 * usual start.
 */
export interface JoinLaunch {
  readonly argv: readonly string[];
  /** `undefined` removes a variable. */
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The content of the configuration file in `argv`. JSON, which is valid YAML. */
  readonly configFile?: string;
}

/**
 * All flags that select the initial cluster. etcd rejects a combination of them (etcd:
 * server/embed/config.go, Validate).
 */
const BOOTSTRAP_FLAGS = [
  'initial-cluster',
  'initial-cluster-state',
  'initial-cluster-token',
  'force-new-cluster',
  'discovery',
  'discovery-srv',
  'discovery-srv-name',
  'discovery-proxy',
  'discovery-fallback',
  'discovery-token',
  'discovery-endpoints',
];

/** The agent keeps the output of this start. Its unit does not let etcd write to a log file elsewhere. */
const LOG_FLAGS = ['log-output', 'log-outputs', 'enable-log-rotation', 'log-rotation-config-json'];

/** Flags with their values, without dashes: `{ 'initial-cluster-state': 'existing' }`. */
export type JoinSettings = Readonly<Record<string, string>>;

/**
 * Returns etcd's command with other settings. Removes all other flags that select the initial
 * cluster.
 *
 * If etcd uses a configuration file, it ignores all flags. The result then contains a changed copy
 * of the file for `configPath`. The matching environment variables are removed, because etcd exits
 * if a flag and its variable are both set (etcd: pkg/flags/flag.go, verifyEnv).
 */
export function joinLaunch(launch: EtcdLaunch, settings: JoinSettings, configPath: string): JoinLaunch {
  const replaced = new Set([...BOOTSTRAP_FLAGS, ...LOG_FLAGS, ...Object.keys(settings)]);
  const environment = {
    ...launch.environment,
    ...Object.fromEntries([...replaced].map((flag) => [variableOf(flag), undefined])),
  };
  const [program = ''] = launch.argv;
  if (configFileOf(launch) !== undefined) {
    const joined = { ...without(replaced, launch.configFile), ...settings };
    return {
      argv: [program, `--config-file=${configPath}`],
      environment: { ...environment, [variableOf('config-file')]: undefined },
      configFile: `${JSON.stringify(joined, undefined, 2)}\n`,
    };
  }
  const flags = [...readFlags(launch.argv)].filter(([name]) => !replaced.has(name));
  return {
    argv: [program, ...[...flags, ...Object.entries(settings)].map(([name, value]) => `--${name}=${value}`)],
    environment,
  };
}

function without(names: ReadonlySet<string>, content: unknown): Record<string, unknown> {
  if (typeof content !== 'object' || content === null) return {};
  return Object.fromEntries(Object.entries(content).filter(([name]) => !names.has(name)));
}

/**
 * Returns the value of etcd's `--initial-cluster`, including the new member. A member without a
 * name, or with the name of this host, is listed by its ID. etcd compares only the peer URLs (etcd:
 * server/etcdserver/api/membership/cluster.go, ValidateClusterAndAssignIDs).
 */
export function initialClusterOf(
  members: readonly { readonly id: string; readonly name: string; readonly peerUrls: readonly string[] }[],
  own: { readonly memberId: string; readonly name: string },
): string {
  return members
    .flatMap(({ id, name, peerUrls }) => {
      const called = id === own.memberId ? own.name : name === '' || name === own.name ? id : name;
      return peerUrls.map((url) => `${called}=${url}`);
    })
    .join(',');
}
