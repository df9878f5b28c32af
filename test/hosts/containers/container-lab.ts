import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFailed } from 'vitest';
import { etcdDirectory } from '../../kubernetes/kubernetes-lab.ts';
import { openLabOfKind, type HostLab } from '../host-lab.ts';
import { PATIENT, type Host } from '../host.ts';
import { hostsFile } from '../operator-files.ts';
import { offerPackage, type Operator } from '../set-up-cluster.ts';
import { whyNoHosts } from '../why-no-hosts.ts';

export type Engine = 'podman' | 'docker';

export const IMAGE = 'localhost/lab/etcd:lab';
export const USER = '1001:1001';

export function whyNoContainers(): string | undefined {
  const missing = ['/usr/bin/podman', '/usr/sbin/dockerd', '/usr/sbin/runc'].filter(
    (path) => !existsSync(path),
  );
  return whyNoHosts() ?? (missing.length > 0 ? `needs ${missing.join(', ')}` : undefined);
}

/** Boots a host for each engine, with the image of etcd and the package. */
export async function openContainerLab(engines: readonly Engine[]): Promise<HostLab> {
  const env = { ETCD_BIN: await etcdDirectory('3.6'), NODE: process.execPath };
  const lab = await openLabOfKind({ script: join(import.meta.dirname, 'lab.sh'), env }, engines.length);
  try {
    await offerPackage(lab);
    await Promise.all(lab.hosts.map((host, at) => setUpHost(lab, host, engines[at] ?? 'podman')));
    return lab;
  } catch (error) {
    await lab[Symbol.asyncDispose]();
    throw error;
  }
}

/** Gives a host that is off a new disk, and boots it. */
export async function setUpHost({ hosts }: HostLab, host: Host, engine: Engine): Promise<void> {
  await host.install();
  await host.boot();
  await host.write('/etc/hosts', hostsFile(hosts));
  await host.shell(`
    systemctl enable ${engine === 'docker' ? '--now docker' : 'podman-restart'}
    ${engine} load --input /srv/lab/images/etcd-lab.tar
    dpkg --install /srv/packages/*.deb`);
}

/** Waits until `doctor --all` has nothing to say. */
export async function expectGreen(host: Host): Promise<void> {
  const complaints = async (): Promise<string[]> => {
    const { exitCode, stdout, stderr } = await host.lifeboat('doctor', '--all');
    const lines = stdout
      .split('\n')
      .filter((line) => /^(warn|fail) /.test(line) && !line.includes('overlay'));
    return exitCode === 0 ? lines : [...lines, stderr];
  };
  await expect.poll(complaints, { ...PATIENT, interval: 3000 }).toEqual([]);
}

/** Prints what was typed, and the journals, if the running test fails. */
export function reportOnFailure(hosts: readonly Host[], { transcript }: Operator): void {
  transcript.length = 0;
  onTestFailed(async () => {
    const journals = await Promise.all(hosts.map(async (host) => (await host.journal()).slice(-5000)));
    process.stderr.write([...journals, ...transcript, ''].join('\n'));
  });
}

/** Waits until `lifeboat status` advises such a command, and returns it. */
export async function advisedCommand(host: Host, words: string): Promise<string> {
  const pattern = new RegExp(`→ (lifeboat ${words}.*)`);
  let shown = '';
  await expect.poll(async () => (shown = (await host.lifeboat('status')).stdout), PATIENT).toMatch(pattern);
  return pattern.exec(shown)?.[1] ?? '';
}
