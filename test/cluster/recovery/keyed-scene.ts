import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { expect } from 'vitest';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import { doctorReport } from '../../../src/formats/status/doctor-report.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import type { KnownAgent } from '../../../src/host/identity/known-agents.ts';
import { readIdentity, writeAgents } from '../../../src/host/identity/own-identity.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import type { LabHost, LabOptions } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { openScene, PATIENT, putKeys, threeOf, type Scene } from '../restore-scene.ts';

interface KeyedOptions extends Omit<LabOptions, 'directory' | 'configure' | 'started'> {
  /** Returns the numbers of the members in `--initial-cluster` of a host. Default: the first three. */
  readonly initialCluster?: (host: LabHost) => readonly number[] | undefined;
}

/** A lab whose agents know each other by their keys. No agent runs yet. The member of the agent h1 is m1. */
export async function openKeyedScene({ initialCluster, ...options }: KeyedOptions): Promise<Scene> {
  return await openScene({
    ...options,
    started: 0,
    configure: ({ mesh = {}, etcd, supervisor = {}, ...config }, host) => {
      const memberName = host.name.replace('h', 'm');
      const numbers = initialCluster?.(host) ?? [1, 2, 3];
      const command = (supervisor['command'] as string[]).map((word) => {
        if (!word.startsWith('h1=')) return word === host.name ? memberName : word;
        const entries = word.split(',').filter((_, index) => numbers.includes(index + 1));
        return entries.map((entry) => entry.replace('h', 'm')).join(',');
      });
      const named = { etcd: { ...etcd, memberName }, supervisor: { ...supervisor, command } };
      return { ...config, ...named, mesh: { listen: mesh['listen'] } };
    },
  });
}

/** Makes the key of a host, unless it has one, and returns its entry. */
export async function makeKey(host: LabHost): Promise<KnownAgent[]> {
  const self = identityOf(host);
  await mkdir(self.stateDir, { recursive: true, mode: 0o700 });
  await createIdentity(self);
  return (await readIdentity(self.stateDir))?.agents.filter(({ name }) => name === host.name) ?? [];
}

/** Starts agents that know each other, as after `lifeboat init` and `lifeboat join`. */
export async function startTogether({ lab }: Scene, hosts: readonly LabHost[]): Promise<void> {
  const agents = (await Promise.all(hosts.map(makeKey))).flat();
  for (const host of hosts) await writeAgents(identityOf(host).stateDir, agents);
  await Promise.all(hosts.map((host) => lab.startAgent(host)));
}

/** Starts h1 to h3, writes keys, and waits until h1 knows the member of each agent. */
export async function startCluster(scene: Scene): Promise<void> {
  const hosts = threeOf(scene);
  await startTogether(scene, hosts);
  await scene.lab.untilHealthy();
  await putKeys(hosts[0], 300);
  const known = async (): Promise<string[]> => {
    const text = await readFile(join(identityOf(hosts[0]).stateDir, 'lineage.json'), 'utf8').catch(
      () => '{}',
    );
    const { peers = {}, members = [] } = JSON.parse(text) as { peers?: object; members?: unknown[] };
    return members.length === 0 ? [] : Object.keys(peers).sort();
  };
  await expect.poll(known, PATIENT).toEqual(['h2', 'h3']);
}

export async function joinThrough(
  { lab }: Scene,
  inviter: LabHost,
  host: LabHost,
  replaceKey = false,
): Promise<void> {
  const permission = { name: host.name, replaceKey, requestedBy: 'test' };
  const { address, token } = await lab.ask(inviter, 'mesh.invite', permission);
  await makeKey(host);
  const { stateDir, ...self } = identityOf(host);
  await joinCluster({ address, token, self, stateDir, signal: new AbortController().signal });
  await lab.startAgent(host);
}

/** Stops the agent and etcd, and removes the files of both. */
export async function loseDisk({ lab }: Scene, host: LabHost): Promise<void> {
  await lab.stopAgent(host, 'SIGTERM');
  for (const path of [host.dataDir, identityOf(host).stateDir])
    await rm(path, { recursive: true, force: true });
}

/** Waits until `lifeboat status --all` recommends exactly these commands. */
export async function untilRecommended(
  { lab }: Scene,
  host: LabHost,
  commands: readonly string[],
): Promise<ClusterStatus> {
  let status: ClusterStatus | undefined;
  const read = async (): Promise<string[]> => {
    status = await lab.ask(host, 'cluster.status', {});
    return status.proposals.map(({ command, what }) => command ?? what);
  };
  await expect.poll(() => read().catch(String), PATIENT).toEqual(commands);
  if (status === undefined) throw new Error('the poll has read a status');
  return status;
}

/** The failed checks of `lifeboat doctor --all`, with their hints. */
export async function failedChecks({ lab }: Scene, host: LabHost): Promise<string[]> {
  const { stdout } = await lab.cli(host, '-o', 'json', 'doctor', '--all');
  return doctorReport
    .parse(JSON.parse(stdout))
    .hosts.flatMap(({ checks }) => checks.filter(({ status }) => status === 'fail'))
    .map(({ id, found, hint = '' }) => `${id}: ${found} → ${hint}`);
}
