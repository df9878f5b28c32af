import { stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { namesIn } from '../../../base/files/directories.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { parseKubernetesFile } from '../../config/of-etcd/etcd-config-file.ts';
import { parkedPathOf } from '../../supervisor/parked-manifest.ts';
import { etcdContainerOf, podOf, type PodManifest } from './pod-manifest.ts';

/** A static pod and its file. */
export interface StaticPod extends PodManifest {
  /** The path at which the kubelet reads it. */
  readonly manifest: string;
  /** The file is at `parkedPathOf(manifest)`, so the kubelet does not run the pod. */
  readonly isParked: boolean;
}

const PARKED_NAME = /^\.(.+)\.lifeboat-parked$/;

/** Returns the manifests that have a parked file in a directory, each by the path at which the kubelet reads it. */
export async function parkedManifestsIn(directory: string): Promise<string[]> {
  const names = (await namesIn(directory)).flatMap((name) => PARKED_NAME.exec(name)?.[1] ?? []);
  return names.map((name) => join(directory, name));
}

/**
 * Reads a manifest. A file in its place counts before a parked one. Returns `undefined` if neither
 * exists.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, also if the file describes no pod.
 */
export async function readStaticPod(manifest: string): Promise<StaticPod | undefined> {
  const parked = parkedPathOf(manifest);
  // The agent can put the file back between the first two reads.
  for (const path of [manifest, parked, manifest]) {
    const pod = await readPodFile(path);
    if (pod !== undefined) return { ...pod, manifest, isParked: path === parked };
  }
  return undefined;
}

/**
 * Reads the pods of a directory, also the parked ones. Skips files that describe no pod, as the kubelet does.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the directory.
 */
export async function listStaticPods(directory: string): Promise<StaticPod[]> {
  const manifests = (await readNames(directory))
    .map((name) => PARKED_NAME.exec(name)?.[1] ?? name)
    .filter((name) => !name.startsWith('.'));
  const pods: StaticPod[] = [];
  for (const name of new Set(manifests)) {
    const pod = await readStaticPod(join(directory, name)).catch(() => undefined);
    if (pod !== undefined) pods.push(pod);
  }
  return pods.sort((left, right) => (left.manifest < right.manifest ? -1 : 1));
}

/**
 * Returns the other files beside a manifest from which the kubelet starts an etcd. It reads every name without a leading dot,
 * so `etcd.yaml.bak` is one.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the directory.
 */
export async function otherEtcdManifests(manifest: string): Promise<string[]> {
  const pods = await listStaticPods(dirname(manifest));
  return pods
    .filter((pod) => pod.manifest !== manifest && !pod.isParked && etcdContainerOf(pod) !== undefined)
    .map((pod) => pod.manifest);
}

async function readNames(directory: string): Promise<string[]> {
  try {
    return await namesIn(directory);
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `cannot list the static pods: ${messageOf(cause)}`, { cause });
  }
}

/** Returns `undefined` if no file is there. Under a hold, a directory has the name of etcd's manifest. */
async function readPodFile(path: string): Promise<PodManifest | undefined> {
  const text = await readText(path).catch((cause: unknown) => {
    throw new AgentError('FILE_UNREADABLE', `cannot read the manifest ${path}: ${messageOf(cause)}`, {
      cause,
    });
  });
  if (text === undefined) return undefined;
  const pod = podOf(parseKubernetesFile(text, path));
  if (pod === undefined) throw new AgentError('FILE_UNREADABLE', `${path} is not the manifest of a pod`);
  return pod;
}

async function readText(path: string): Promise<string | undefined> {
  const isFile = (await ifPresent(stat(path)))?.isFile() === true;
  return isFile ? await ifPresent(readInputText(path, MAX_SETTINGS_BYTES)) : undefined;
}
