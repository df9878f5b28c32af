import { posix } from 'node:path';
import { withoutFinalSlashes } from '../../../base/text/final-slashes.ts';
import { walDirOf } from '../../../etcd/data-directory/paths.ts';
import type { MemberQuorum } from '../../../formats/cluster/running-member.ts';
import type { FoundEtcd } from '../member/find-etcd.ts';

/** The settings of etcd that the agent's configuration contains. */
export interface ConfiguredEtcd {
  readonly memberName: string;
  readonly endpoint: string;
  readonly peerUrls: readonly string[];
  readonly dataDir: string;
  readonly walDir?: string;
}

/**
 * What is known about the running etcd. Facts from its open files and from its own answers take
 * precedence over its flags. `undefined` means unknown.
 */
export interface RunningFacts {
  readonly process?: Pick<FoundEtcd, 'settings' | 'unknown' | 'contained'> | undefined;
  /** Whether etcd has files below the configured data directory open. */
  readonly usesDataDir?: boolean | undefined;
  /** Whether etcd has files in the configured WAL directory open. */
  readonly usesWalDir?: boolean | undefined;
  /** Whether `etcd.endpoint` is served by the member that the configured data belongs to. */
  readonly endpointIsOwn?: boolean | undefined;
  /** The peer URLs of this member in the member list of its cluster. */
  readonly listedPeerUrls?: readonly string[] | undefined;
  /** Whether another member of the list has the configured peer URLs. The data was then copied from another host. */
  readonly isCopy?: boolean;
  /** With quorum, the URLs in the member list work. */
  readonly quorum?: MemberQuorum | undefined;
}

type Key = 'memberName' | 'dataDir' | 'walDir' | 'peerUrls' | 'endpoint';
type Settings = FoundEtcd['settings'];

/**
 * Compares the configuration with the running etcd. Returns one sentence for each difference, with
 * both values. A setting that is unknown is not a difference.
 */
export function compareSettings(configured: ConfiguredEtcd, running: RunningFacts): string[] {
  const settings = readableSettings(running.process);
  return [
    difference('memberName', configured.memberName, settings.name ?? configured.memberName),
    dataDirDifference(configured, running, settings),
    walDirDifference(configured, running, settings),
    peerUrlsDifference(configured, running, settings),
    endpointDifference(configured, running, settings),
    forcedCluster(running.process),
  ].flatMap((found) => found ?? []);
}

/**
 * Returns only the settings that describe this host. With an unreadable environment, a default
 * value can be wrong. Paths and ports of a container differ from those of the host.
 */
function readableSettings(process: RunningFacts['process']): Partial<Settings> {
  if (process === undefined) return {};
  const { settings, unknown, contained } = process;
  const isComplete = unknown.length === 0;
  const readable = <K extends keyof Settings>(key: K, flag: string): Partial<Pick<Settings, K>> =>
    isComplete || settings.sources[flag] !== 'default' ? ({ [key]: settings[key] } as Pick<Settings, K>) : {};
  const ofCluster = { ...readable('name', 'name'), ...readable('peerUrls', 'initial-advertise-peer-urls') };
  if (contained) return ofCluster;
  const walDir = settings.walDir ?? (isComplete ? walDirOf({ dataDir: settings.dataDir ?? '' }) : undefined);
  return {
    ...ofCluster,
    ...readable('dataDir', 'data-dir'),
    ...readable('listenClientUrls', 'listen-client-urls'),
    ...readable('listenPeerUrls', 'listen-peer-urls'),
    ...(walDir === undefined ? {} : { walDir }),
  };
}

function dataDirDifference(
  { dataDir }: ConfiguredEtcd,
  { usesDataDir }: RunningFacts,
  settings: Partial<Settings>,
): string | undefined {
  if (usesDataDir === true) return undefined;
  const found = difference('dataDir', dataDir, settings.dataDir ?? dataDir);
  if (found !== undefined || usesDataDir === undefined) return found;
  return `etcd.dataDir is ${dataDir}, but etcd has no file below ${dataDir}/member open. If etcd runs in a container, set the path on the host`;
}

function walDirDifference(
  { dataDir, walDir }: ConfiguredEtcd,
  { usesDataDir, usesWalDir }: RunningFacts,
  settings: Partial<Settings>,
): string | undefined {
  if (usesWalDir === true) return undefined;
  const expected = walDir ?? walDirOf({ dataDir });
  const isInside =
    settings.dataDir !== undefined && settings.walDir === walDirOf({ dataDir: settings.dataDir });
  const actual = isInside ? undefined : settings.walDir;
  if (settings.walDir !== undefined && settings.walDir !== expected)
    // The default WAL directory of another data directory is part of that difference.
    return difference('walDir', walDir, actual);
  if (usesWalDir === undefined || usesDataDir !== true) return undefined;
  return `etcd.walDir is ${walDir ?? 'not set'}, but etcd has no file in ${expected} open`;
}

/**
 * The member list is decisive, because a member with data ignores `--initial-advertise-peer-urls`.
 * A cluster without quorum can be restored under new URLs, for example after its hosts moved. etcd
 * must then listen on them.
 */
function peerUrlsDifference(
  { peerUrls }: ConfiguredEtcd,
  { listedPeerUrls, quorum, isCopy }: RunningFacts,
  settings: Partial<Settings>,
): string | undefined {
  const actual = listedPeerUrls ?? settings.peerUrls;
  if (actual === undefined || urlsText(actual) === urlsText(peerUrls)) return undefined;
  if (isCopy === true)
    return `etcd runs on a copy of the data of the member with peer URL ${urlsText(actual)}, but etcd.peerUrls is ${urlsText(peerUrls)}, which belongs to another member`;
  const source = listedPeerUrls === undefined ? 'etcd uses' : 'the member list of the cluster has';
  const found = `etcd.peerUrls is ${urlsText(peerUrls)}, but ${source} ${urlsText(actual)}`;
  if (listedPeerUrls !== undefined && quorum === 'yes') return found;
  const { listenPeerUrls } = settings;
  if (listenPeerUrls === undefined || peerUrls.every((url) => isServed(url, listenPeerUrls)))
    return undefined;
  return found;
}

/** The URLs in a form that is equal for equal sets. */
export function urlsText(urls: readonly string[]): string {
  return urls.map(withoutFinalSlashes).sort().join(', ');
}

function endpointDifference(
  { endpoint }: ConfiguredEtcd,
  { endpointIsOwn }: RunningFacts,
  { listenClientUrls }: Partial<Settings>,
): string | undefined {
  if (endpointIsOwn === true) return undefined;
  const wanted = schemeAndPortOf(endpoint);
  if (listenClientUrls !== undefined && !listenClientUrls.some((url) => schemeAndPortOf(url) === wanted))
    return `etcd.endpoint is ${endpoint}, but etcd listens on ${listenClientUrls.join(', ')}`;
  if (endpointIsOwn === undefined) return undefined;
  return `etcd.endpoint is ${endpoint}, but another member than that of this host answers there`;
}

/** After a restore, each member with this flag would leave the cluster at its start. */
function forcedCluster(process: RunningFacts['process']): string | undefined {
  if (process?.settings.forceNewCluster !== true) return undefined;
  return 'etcd has the flag --force-new-cluster, which removes all other members at each start';
}

function difference(
  key: Key,
  configured: string | undefined,
  actual: string | undefined,
): string | undefined {
  if (configured === actual) return undefined;
  return `etcd.${key} is ${configured ?? 'not set'}, but etcd uses ${actual ?? 'none'}`;
}

/** Reports whether etcd can serve a URL. A host name can stand for any address. */
function isServed(url: string, listenUrls: readonly string[]): boolean {
  const address = addressOf(url);
  return listenUrls.some((listenUrl) => {
    if (schemeAndPortOf(listenUrl) !== schemeAndPortOf(url)) return false;
    const listened = addressOf(listenUrl);
    if (address === undefined || listened === undefined) return true;
    return listened === address || /^(0\.0\.0\.0|\[::\])$/.test(listened);
  });
}

/** Returns the IP address in a URL, or `undefined` for a host name. */
function addressOf(url: string): string | undefined {
  return /^\w+:\/\/(\d+\.\d+\.\d+\.\d+|\[[^\]]*\])/.exec(url)?.[1];
}

/** Compares scheme and port only, because a host has many names. Unix sockets are compared by file name. */
function schemeAndPortOf(url: string): string {
  const [, scheme = '', rest = ''] = /^(\w+):\/\/(.*)$/.exec(url) ?? [];
  if (scheme.startsWith('unix')) return `unix ${posix.basename(rest)}`;
  return `${scheme} ${/:(\d+)\/?$/.exec(rest)?.[1] ?? ''}`;
}
