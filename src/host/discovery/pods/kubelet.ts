import { stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { namesIn } from '../../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { parseKubernetesFile } from '../../config/of-etcd/etcd-config-file.ts';
import {
  listPrograms,
  readEtcdProcess,
  sharesProcessIds,
  type EtcdProcess,
} from '../launch/etcd-processes.ts';
import { readLongFlags } from '../launch/launch.ts';
import { podOfProcess } from './pod-process.ts';

/** The settings of the kubelet on this host. */
export interface KubeletSettings {
  /** `undefined` if it does not run. The settings are then those of kubeadm's usual files. */
  readonly pid: number | undefined;
  /** Its systemd unit, if it runs as one. */
  readonly unit: string | undefined;
  /** The files with its settings that exist. */
  readonly configFiles: readonly string[];
  /** The directory of the static pods. */
  readonly staticPodPath: string;
  /** `undefined` if it is switched off. */
  readonly healthUrl: string | undefined;
  readonly rootDir: string;
  readonly podLogDir: string;
  /** The socket of the container runtime. */
  readonly runtimeSocket: string;
}

const KUBEADM_CONFIG = '/var/lib/kubelet/config.yaml';
const KUBEADM_MANIFESTS = '/etc/kubernetes/manifests';
const CONTAINERD_SOCKET = '/run/containerd/containerd.sock';

/** Reads the flags and files of the kubelet. Each setting that is not found has the value that kubeadm gives it. */
export async function readKubelet(): Promise<KubeletSettings> {
  const running = await findProcess();
  const argv = running?.argv ?? (await writtenFlags(join(dirname(KUBEADM_CONFIG), 'kubeadm-flags.env')));
  const unit = running?.unit?.name;
  return {
    pid: running?.pid,
    unit: unit?.includes('kubelet') === true ? unit : undefined,
    ...(await readKubeletSettings(readLongFlags(argv))),
  };
}

async function readKubeletSettings(
  flags: ReadonlyMap<string, string>,
): Promise<Omit<KubeletSettings, 'pid' | 'unit'>> {
  const configFile = resolve('/', flags.get('config') ?? KUBEADM_CONFIG);
  const files = await readSettings([configFile, ...(await dropIns(flags.get('config-dir')))]);
  const setting = (flag: string, key: string): string | undefined =>
    flags.get(flag) ??
    files.map(({ settings }) => textOf(settings[key])).findLast((one) => one !== undefined);
  const podPath = resolve(
    dirname(configFile),
    setting('pod-manifest-path', 'staticPodPath') ?? KUBEADM_MANIFESTS,
  );
  const endpoint = setting('container-runtime-endpoint', 'containerRuntimeEndpoint') ?? CONTAINERD_SOCKET;
  return {
    configFiles: files.map(({ path }) => path),
    staticPodPath: podPath,
    healthUrl: healthUrlOf(
      setting('healthz-bind-address', 'healthzBindAddress') ?? '127.0.0.1',
      setting('healthz-port', 'healthzPort') ?? '10248',
    ),
    rootDir: resolve('/', flags.get('root-dir') ?? dirname(KUBEADM_CONFIG)),
    podLogDir: resolve('/', setting('pod-logs-dir', 'podLogsDir') ?? '/var/log/pods'),
    runtimeSocket: endpoint.replace(/^unix:\/\//, ''),
  };
}

/**
 * A kubelet in a container, as kind runs it, does not belong to this host. Nor does one in a pod.
 */
async function findProcess(): Promise<EtcdProcess | undefined> {
  for (const pid of await listPrograms(([program = '']) => basename(program) === 'kubelet')) {
    const seen = await readEtcdProcess(pid);
    const isTrusted = seen?.uid === 0 || seen?.uid === process.geteuid?.();
    if (isTrusted && (await sharesProcessIds(pid)) && (await podOfProcess(pid)) === undefined) return seen;
  }
  return undefined;
}

async function writtenFlags(path: string): Promise<string[]> {
  return ['kubelet', ...((await readOrEmpty(path)).match(/--[^\s"']+/g) ?? [])];
}

async function dropIns(directory: string | undefined): Promise<string[]> {
  if (directory === undefined) return [];
  const names = await namesIn(directory).catch(() => []);
  return names.filter((name) => name.endsWith('.conf')).map((name) => join(directory, name));
}

interface SettingsFile {
  readonly path: string;
  readonly settings: Readonly<Record<string, unknown>>;
}

async function readSettings(paths: readonly string[]): Promise<SettingsFile[]> {
  const files: SettingsFile[] = [];
  for (const path of paths) {
    if ((await stat(path).catch(() => undefined))?.isFile() !== true) continue;
    files.push({ path, settings: parseOrEmpty(await readOrEmpty(path), path) });
  }
  return files;
}

function parseOrEmpty(text: string, path: string): SettingsFile['settings'] {
  try {
    return { ...(parseKubernetesFile(text, path) as object) };
  } catch {
    // The kubelet does not start with such a file, and `lifeboat doctor` reports a kubelet that is down.
    return {};
  }
}

async function readOrEmpty(path: string): Promise<string> {
  return await readInputText(path, MAX_SETTINGS_BYTES).catch(() => '');
}

function textOf(value: unknown): string | undefined {
  return (typeof value === 'string' && value !== '') || typeof value === 'number' ? String(value) : undefined;
}

function healthUrlOf(address: string, port: string): string | undefined {
  if (port === '0') return undefined;
  const host = { '0.0.0.0': '127.0.0.1', '::': '::1' }[address] ?? address;
  return `http://${host.includes(':') ? `[${host}]` : host}:${port}/healthz`;
}
