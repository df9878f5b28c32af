import { basename } from 'node:path';
import { AgentError } from '../../base/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { commandLineOf } from '../procfs/open-files.ts';
import { listPrograms, sharesProcessIds } from './etcd-processes.ts';

/** What can show that a distribution of Kubernetes manages etcd on this host. */
export interface HostTraces {
  readonly processes: readonly { readonly pid: number; readonly argv: readonly string[] }[];
  /** Those of `DIRECTORIES` that exist. */
  readonly directories: readonly string[];
  /** The text of /etc/os-release. */
  readonly osRelease: string;
}

const DIRECTORIES = [
  '/var/lib/rancher/rke2',
  '/var/lib/rancher/k3s',
  '/etc/rancher/rke2',
  '/etc/rancher/k3s',
];

const OWN_TOOLS = {
  RKE2: 'It takes its own snapshots: see `rke2 etcd-snapshot --help`',
  k3s: 'It takes its own snapshots: see `k3s etcd-snapshot --help`',
  Talos: 'It takes its own snapshots: see `talosctl etcd snapshot --help`',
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
  const [directory] = directories;
  return directory === undefined ? undefined : say(directory.endsWith('rke2') ? 'RKE2' : 'k3s', directory);
}

/** RKE2 and Talos run static pods, too. They write the manifests themselves. */
export function isOfDistribution(pathsAndFlags: readonly string[]): boolean {
  return distributionOfCommand(['', ...pathsAndFlags]) !== undefined;
}

function distributionOfCommand([program = '', ...flags]: readonly string[]): Distribution | undefined {
  // Both replace their command line with one word, such as `/usr/local/bin/k3s server`.
  const name = basename(program.split(' ')[0] ?? '');
  if (/^k3s(-server|-agent)?$/.test(name)) return 'k3s';
  if (name === 'rke2') return 'RKE2';
  const has = (pattern: RegExp): boolean => flags.some((flag) => pattern.test(flag));
  if (!['', 'etcd', 'kubelet'].includes(name)) return undefined;
  if (has(/\/rancher\/rke2\/|\/agent\/pod-manifests(\/|$)/)) return 'RKE2';
  return has(/\/system\/secrets\/etcd\//) ? 'Talos' : undefined;
}

async function readTraces(): Promise<HostTraces> {
  const processes: HostTraces['processes'][number][] = [];
  for (const pid of await listPrograms((argv) => distributionOfCommand(argv) !== undefined)) {
    // k3d runs k3s in a container.
    const argv = await commandLineOf(pid);
    if (basename(argv[0] ?? '') === 'etcd' || (await sharesProcessIds(pid))) processes.push({ pid, argv });
  }
  const exist = await Promise.all(DIRECTORIES.map((path) => pathExists(path).catch(() => false)));
  const osRelease = (await readTextIfPresent('/etc/os-release').catch(() => '')) ?? '';
  return { processes, directories: DIRECTORIES.filter((_, index) => exist[index]), osRelease };
}
