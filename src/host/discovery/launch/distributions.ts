import { basename } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { readTextIfPresent } from '../../../base/files/durable-file.ts';
import { commandLineOf } from '../../procfs/open-files.ts';
import { listPrograms, sharesProcessIds } from './etcd-processes.ts';

/** What can show that a distribution of Kubernetes manages etcd on this host. */
export interface HostTraces {
  readonly processes: readonly { readonly pid: number; readonly argv: readonly string[] }[];
  /** Those of `DIRECTORIES` that exist. */
  readonly directories: readonly string[];
  /** The text of /etc/os-release. */
  readonly osRelease: string;
}

const DIRECTORIES: Readonly<Record<string, Distribution>> = {
  '/var/lib/rancher/rke2': 'RKE2',
  '/var/lib/rancher/k3s': 'k3s',
  '/etc/rancher/rke2': 'RKE2',
  '/etc/rancher/k3s': 'k3s',
  '/var/lib/k0s': 'k0s',
  '/etc/kubernetes/static-pod-resources/etcd-certs': 'OpenShift',
};

/** In the paths and flags of etcd or of the kubelet. */
const PATHS: readonly (readonly [RegExp, Distribution])[] = [
  [/\/rancher\/rke2\/|\/agent\/pod-manifests(\/|$)/, 'RKE2'],
  [/\/system\/secrets\/etcd\//, 'Talos'],
  [/\/k0s\/(pki|etcd|bin)(\/|$)/, 'k0s'],
  [/\/kubernetes\/(static-pod-(certs|resources)\/|manifests\/etcd-pod\.yaml$)/, 'OpenShift'],
];

const OWN_TOOLS = {
  RKE2: 'It takes its own snapshots: see `rke2 etcd-snapshot --help`',
  k3s: 'It takes its own snapshots: see `k3s etcd-snapshot --help`',
  Talos: 'It takes its own snapshots: see `talosctl etcd snapshot --help`',
  k0s: 'It makes its own backups: see `k0s backup --help`',
  OpenShift:
    'It makes its own backups: run `/usr/local/bin/cluster-backup.sh DIRECTORY` on a control plane node',
};

type Distribution = keyof typeof OWN_TOOLS;

/**
 * These distributions write etcd's settings at each start and change its members, so the agent could not hold or restore it.
 *
 * @throws {AgentError} `SETUP_UNSUPPORTED`
 */
export async function refuseDistribution(): Promise<void> {
  const refusal = describeDistribution(await readTraces());
  if (refusal !== undefined) throw new AgentError('SETUP_UNSUPPORTED', refusal);
}

/** Names the distribution, what shows it, and its own tool. `undefined` if there is none. */
export function describeDistribution({ processes, directories, osRelease }: HostTraces): string | undefined {
  const say = (name: Distribution, found: string): string =>
    `${name} is not supported, and this host runs it (${found}). ${OWN_TOOLS[name]}`;
  if (/^ID="?talos"?$/m.test(osRelease)) return say('Talos', '/etc/os-release has ID=talos');
  // What runs says more than a directory, which a removed distribution can have left.
  for (const { pid, argv } of processes) {
    const name = distributionOfCommand(argv);
    if (name !== undefined) return say(name, `process ${pid}: ${argv.join(' ').trim().slice(0, 120)}`);
  }
  const [directory = ''] = directories;
  const name = DIRECTORIES[directory];
  return name && say(name, directory);
}

/** RKE2, Talos and OpenShift run static pods, too. They write the manifests themselves. */
export function isOfDistribution(pathsAndFlags: readonly string[]): boolean {
  return distributionOfCommand(['', ...pathsAndFlags]) !== undefined;
}

function distributionOfCommand([program = '', ...flags]: readonly string[]): Distribution | undefined {
  // Both replace their command line with one word, such as `/usr/local/bin/k3s server`.
  const name = basename(program.split(' ')[0] ?? '');
  if (/^k3s(-server|-agent)?$/.test(name)) return 'k3s';
  if (name === 'rke2') return 'RKE2';
  if (name === 'k0s') return 'k0s';
  if (!['', 'etcd', 'kubelet'].includes(name)) return undefined;
  return PATHS.find(([pattern]) => flags.some((flag) => pattern.test(flag)))?.[1];
}

async function readTraces(): Promise<HostTraces> {
  const processes: HostTraces['processes'][number][] = [];
  for (const pid of await listPrograms((argv) => distributionOfCommand(argv) !== undefined)) {
    // k3d runs k3s in a container.
    const argv = await commandLineOf(pid);
    if (basename(argv[0] ?? '') === 'etcd' || (await sharesProcessIds(pid))) processes.push({ pid, argv });
  }
  const known = Object.keys(DIRECTORIES);
  const exist = await Promise.all(known.map((path) => pathExists(path).catch(() => false)));
  const osRelease = (await readTextIfPresent('/etc/os-release').catch(() => '')) ?? '';
  return { processes, directories: known.filter((_, index) => exist[index]), osRelease };
}
