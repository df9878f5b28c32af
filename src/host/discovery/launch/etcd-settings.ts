import { resolve } from 'node:path/posix';
import { AUTO_TLS_CERTIFICATE } from '../../../etcd/client/connection/tls-files.ts';
import { urlsOf } from '../../config/of-etcd/etcd-command.ts';
import { configFileOf, readFlags, variableOf, type EtcdLaunch } from './launch.ts';

/** The source of a setting. */
export type SettingSource = 'flag' | 'environment' | 'config file' | 'default';

/**
 * The settings of etcd that the agent needs. A path is absolute, or `undefined` when its base is
 * unknown.
 */
export interface EtcdSettings {
  readonly name: string;
  readonly dataDir: string | undefined;
  readonly walDir: string | undefined;
  readonly listenClientUrls: readonly string[];
  readonly listenPeerUrls: readonly string[];
  readonly peerUrls: readonly string[];
  /** One entry for each peer URL. Empty when etcd uses a discovery service. */
  readonly initialCluster: readonly { readonly name: string; readonly url: string }[];
  readonly certFile: string | undefined;
  readonly keyFile: string | undefined;
  readonly trustedCaFile: string | undefined;
  readonly clientCertAuth: boolean;
  /** See `makesOwnCertificate`. */
  readonly autoTls: boolean;
  /** At each start, etcd removes all other members from the member list. */
  readonly forceNewCluster: boolean;
  /** etcd acknowledges writes that are not on the disk yet. */
  readonly unsafeNoFsync: boolean;
  /** The sources of name, data directory and URLs, by flag name. */
  readonly sources: Readonly<Record<string, SettingSource>>;
}

type Lookup = (name: string) => { readonly value: string; readonly source: SettingSource } | undefined;

/**
 * The flags that a configuration file has below `client-transport-security`, or without their prefix
 * below `peer-transport-security` (etcd: embed/config.go, `securityConfig`).
 */
const SECURITY_FLAG = /^(peer-)?(cert-file|key-file|client-cert-auth|trusted-ca-file|auto-tls)$/;

/** Returns the settings that etcd uses for a given command line and environment. */
export function settingsOf(launch: EtcdLaunch): EtcdSettings {
  const look = lookupOf(launch);
  const sources: Record<string, SettingSource> = {};
  const take = (name: string, fallback: string): string => {
    const found = look(name);
    sources[name] = found?.source ?? 'default';
    return found?.value ?? fallback;
  };
  const path = (value: string | undefined): string | undefined => absolute(value, launch.workingDirectory);
  const name = take('name', 'default');
  const peerUrls = urlsOf(take('initial-advertise-peer-urls', 'http://localhost:2380'));
  const autoTls = makesOwnCertificate(launch, '');
  return {
    name,
    dataDir: path(take('data-dir', `${name}.etcd`)),
    walDir: path(look('wal-dir')?.value),
    listenClientUrls: urlsOf(take('listen-client-urls', 'http://localhost:2379')),
    listenPeerUrls: urlsOf(take('listen-peer-urls', 'http://localhost:2380')),
    peerUrls,
    initialCluster: clusterOf(take('initial-cluster', ''), { name, peerUrls, look }),
    certFile: path(look('cert-file')?.value),
    keyFile: path(look('key-file')?.value),
    trustedCaFile: autoTls ? undefined : path(look('trusted-ca-file')?.value),
    clientCertAuth: !autoTls && isOn(look('client-cert-auth')),
    autoTls,
    forceNewCluster: isOn(look('force-new-cluster')),
    unsafeNoFsync: isOn(look('unsafe-no-fsync')),
    sources,
  };
}

/**
 * Looks up settings by the names of their flags. With a configuration file, etcd uses only that
 * file. Otherwise a flag takes precedence over its variable, and an empty variable counts as unset.
 * (etcd: server/etcdmain/config.go, server/embed/config.go)
 */
export function lookupOf(launch: EtcdLaunch): Lookup {
  return configFileOf(launch) === undefined ? fromCommand(launch) : fromFile(launch.configFile);
}

/** Returns the absolute path that a flag names, if it is set and its base is known. */
export function pathOf(launch: EtcdLaunch, flag: string): string | undefined {
  return absolute(lookupOf(launch)(flag)?.value, launch.workingDirectory);
}

/**
 * Whether etcd creates its certificate for clients, or for peers. It then ignores the CA file of
 * that side, and asks for no certificate (etcd: embed/config.go, `ClientSelfCert`).
 */
export function makesOwnCertificate(launch: EtcdLaunch, prefix: '' | 'peer-'): boolean {
  const look = lookupOf(launch);
  const hasFiles = ['cert-file', 'key-file'].some((name) => (look(prefix + name)?.value ?? '') !== '');
  return isOn(look(`${prefix}auto-tls`)) && !hasFiles;
}

/** Returns the file of the certificate that etcd shows to its clients. */
export function serverCertificateOf({ autoTls, dataDir, certFile }: EtcdSettings): string | undefined {
  return autoTls ? absolute(AUTO_TLS_CERTIFICATE, dataDir) : certFile;
}

/** Whether etcd refuses changes of the member list while voters are down. */
export function checksReconfiguration(launch: EtcdLaunch): boolean {
  const setting = lookupOf(launch)('strict-reconfig-check');
  return setting === undefined || isOn(setting);
}

function fromCommand({ argv, environment }: EtcdLaunch): Lookup {
  const flags = readFlags(argv);
  return (name) => {
    const flag = flags.get(name);
    if (flag !== undefined) return { value: flag, source: 'flag' };
    const variable = environment[variableOf(name)];
    return variable === undefined || variable === '' ? undefined : { value: variable, source: 'environment' };
  };
}

function fromFile(content: unknown): Lookup {
  const top = groupOf(content);
  return (name) => {
    const [, side = 'client-', key] = SECURITY_FLAG.exec(name) ?? [];
    const value = key === undefined ? top[name] : groupOf(top[`${side}transport-security`])[key];
    const isPlain = typeof value === 'string' || typeof value === 'boolean' || typeof value === 'number';
    return isPlain && value !== '' ? { value: String(value), source: 'config file' } : undefined;
  };
}

function groupOf(value: unknown): Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null ? (value as Readonly<Record<string, unknown>>) : {};
}

function absolute(path: string | undefined, workingDirectory: string | undefined): string | undefined {
  if (path === undefined || path === '') return undefined;
  if (path.startsWith('/')) return resolve(path);
  return workingDirectory === undefined ? undefined : resolve(workingDirectory, path);
}

/**
 * Reads a switch. In flags and variables, etcd accepts what Go's strconv.ParseBool does, and does not start with another
 * value. In its file, a switch is a boolean of YAML, which `fromFile` returns as `true` or `false`.
 */
function isOn(setting: ReturnType<Lookup>): boolean {
  return ['1', 't', 'T', 'true', 'True', 'TRUE'].includes(setting?.value ?? '');
}

interface Member {
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly look: Lookup;
}

function clusterOf(list: string, { name, peerUrls, look }: Member): EtcdSettings['initialCluster'] {
  if (list !== '') {
    return urlsOf(list).flatMap((pair) => {
      const equals = pair.indexOf('=');
      return equals < 1 ? [] : [{ name: pair.slice(0, equals), url: pair.slice(equals + 1) }];
    });
  }
  if (look('discovery') !== undefined || look('discovery-srv') !== undefined) return [];
  return peerUrls.map((url) => ({ name, url }));
}
