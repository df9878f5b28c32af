import { availableParallelism, hostname } from 'node:os';
import { resolve } from 'node:path/posix';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { parseEtcdConfigFile } from '../../config/of-etcd/etcd-config-file.ts';
import { parkedPathOf } from '../../supervisor/parked-manifest.ts';
import { settingsOf } from '../launch/etcd-settings.ts';
import type { FoundEtcd } from '../launch/found-etcd.ts';
import { launchOnHost, type LaunchOnHost, type ToHost } from '../launch/launch-on-host.ts';
import { configFileOf, type EtcdLaunch } from '../launch/launch.ts';
import { readConfigFile } from '../launch/read-config-file.ts';
import { unwrapLaunch } from '../launch/unwrap-launch.ts';
import { etcdContainerOf, hostPathOf, launchOfContainer, refersTo } from './pod-manifest.ts';
import { readStaticPod } from './static-pods.ts';

/** The etcd of a static pod. */
export interface PodEtcd extends FoundEtcd {
  readonly staticPod: NonNullable<FoundEtcd['staticPod']>;
}

/**
 * Reads the etcd that the kubelet starts from a manifest, also while the manifest is parked. All paths are those of the host.
 * `launch.argv` starts with `etcd`: see `withProgram`.
 *
 * @throws {AgentError} `ETCD_NOT_FOUND` if the manifest is missing or starts no etcd; `FILE_UNREADABLE`.
 */
export async function etcdOfManifest(manifest: string): Promise<PodEtcd> {
  const pod = await readStaticPod(manifest);
  if (pod === undefined) throw new AgentError('ETCD_NOT_FOUND', `the manifest ${manifest} does not exist`);
  const container = etcdContainerOf(pod);
  if (container === undefined)
    throw new AgentError('ETCD_NOT_FOUND', `no container in ${manifest} runs etcd`);
  const host = { hostName: hostname(), processors: availableParallelism() };
  const launch = unwrapLaunch(launchOfContainer(container), host);
  if (launch.notUnderstood !== undefined) {
    const message = `the agent cannot tell what ${launch.notUnderstood} does in the command in ${manifest}. Let the command name etcd itself`;
    throw new AgentError('ETCD_NOT_FOUND', message);
  }
  const toHost: ToHost = (path) => hostPathOf(container, path);
  const etcd = await etcdOnHost(launch, { toHost, hostNetwork: pod.hostNetwork }, `the pod of ${manifest}`);
  const unread = container.unreadVariables.filter(
    (name) => name.startsWith('ETCD_') || refersTo(launch.argv.join(' '), [name]),
  );
  const where = pod.isParked ? `${manifest}, parked as ${parkedPathOf(manifest)}` : manifest;
  return {
    ...etcd,
    pid: undefined,
    unit: undefined,
    program: undefined,
    owner: undefined,
    staticPod: { manifest, image: container.image },
    found: [`${where}: a static pod with the image ${container.image}`],
    unknown: [...etcd.unknown, ...unread.map((name) => `only the kubelet knows ${name} in ${manifest}`)],
  };
}

/** Returns the etcd of a pod with a program that runs on the host: see `keepEtcdProgram`. */
export function withProgram<T extends FoundEtcd>(etcd: T, program: string): T {
  return { ...etcd, program, launch: { ...etcd.launch, argv: [program, ...etcd.launch.argv.slice(1)] } };
}

/**
 * Returns the settings of an etcd in a pod with the paths of the host. It stays `contained` if a path or the network is only
 * that of the pod.
 *
 * @param subject - What messages call the pod.
 * @throws {AgentError} `FILE_UNREADABLE` for the configuration file of etcd.
 */
export async function etcdOnHost(
  inside: EtcdLaunch,
  { toHost, hostNetwork }: { readonly toHost: ToHost; readonly hostNetwork: boolean },
  subject: string,
): Promise<Pick<FoundEtcd, 'launch' | 'settings' | 'configFile' | 'contained' | 'unknown'>> {
  const { unmapped, ...onHost } = await settingsOnHost(inside, toHost);
  const unknown = [
    ...unmapped.map((path) => `${subject} has ${path} on no hostPath volume`),
    ...(hostNetwork ? [] : [`${subject} does not use the network of the host (hostNetwork)`]),
  ];
  return { ...onHost, contained: unknown.length > 0, unknown };
}

/** @throws {AgentError} `FILE_UNREADABLE` for the configuration file of etcd. */
export async function settingsOnHost(
  inside: EtcdLaunch,
  toHost: ToHost,
): Promise<LaunchOnHost & Pick<FoundEtcd, 'settings' | 'configFile'>> {
  const named = configFileOf(inside);
  const configFile = named === undefined ? undefined : toHost(resolve(inside.workingDirectory ?? '/', named));
  const file =
    configFile === undefined
      ? undefined
      : await readConfigFile(launchOnHost(inside, toHost).launch, parseEtcdConfigFile);
  const withFile = file === undefined ? inside : { ...inside, configFile: file.content };
  const { launch, unmapped } = launchOnHost(withFile, toHost);
  return { launch, settings: settingsOf(launch), configFile, unmapped };
}
