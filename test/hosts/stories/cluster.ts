import { appendFile } from 'node:fs/promises';
import { expect } from 'vitest';
import type { DoctorReport } from '../../../src/formats/status/doctor-report.ts';
import { documentedCommands } from '../documented-commands.ts';
import { etcdctl, setUpEtcd } from '../host-scene.ts';
import { PATIENT, type Host } from '../host.ts';

/** Small, so that a test can fill it. */
const QUOTA_BYTES = 4 << 20;

export type ThreeHosts = readonly [Host, Host, Host];

/** Three hosts whose etcd forms one cluster, and the keys that it must have. */
export class Cluster {
  hosts: ThreeHosts;
  readonly keys: Map<string, string>;
  /** The directory with the certificates of etcd. */
  readonly #pki: string;

  constructor(hosts: ThreeHosts, pki: string, keys: ReadonlyMap<string, string> = new Map()) {
    this.hosts = hosts;
    this.keys = new Map(keys);
    this.#pki = pki;
  }

  /** Configures etcd for a new cluster of the present hosts, and enables its unit. Does not start it. */
  async configureEtcd(host: Host): Promise<void> {
    await setUpEtcd({ hosts: this.hosts, pki: { etcd: this.#pki } }, host);
    await appendFile(host.path('/etc/default/etcd'), `ETCD_QUOTA_BACKEND_BYTES=${QUOTA_BYTES}\n`);
    await host.run('systemctl', 'enable', 'etcd');
  }

  /** Writes a key that every later story must keep. */
  async put(key: string, value = `value of ${key}`): Promise<void> {
    // A write fails while the members elect a leader.
    await expect.poll(() => etcdctl(this.hosts[0], 'put', key, value), PATIENT).toBe('OK');
    this.keys.set(key, value);
  }
}

/** The end of every story: each member has exactly the keys, all three vote, and the doctor finds nothing. */
export async function expectWhole({ hosts, keys }: Cluster): Promise<void> {
  const [first] = hosts;
  for (const host of hosts) await expect.poll(() => keysOn(host), PATIENT).toEqual(keys);
  const { members } = JSON.parse(await etcdctl(first, 'member', 'list', '-w', 'json')) as {
    members: { name: string; isLearner?: boolean }[];
  };
  const voters = members.map(({ name, isLearner }) => (isLearner === true ? `learner ${name}` : name));
  expect(voters.toSorted()).toEqual(hosts.map(({ name }) => name).toSorted());
  // An agent can still be dialling a peer, or listing the bucket.
  await expect
    .poll(() => findingsOfDoctor(first), { ...PATIENT, interval: 1000 })
    .toEqual({ hosts: 3, problems: [] });
}

async function keysOn(host: Host): Promise<Map<string, string>> {
  const { kvs = [] } = JSON.parse(await etcdctl(host, 'get', '', '--prefix', '-w', 'json')) as {
    kvs?: { key: string; value: string }[];
  };
  return new Map(kvs.map(({ key, value }) => [atob(key), atob(value)]));
}

/** Leaves out that the disks of the lab are overlays in memory. */
async function findingsOfDoctor(host: Host): Promise<{ hosts: number; problems: string[] }> {
  const [[command = ''] = []] = await documentedCommands('runbook.md', 'After a restore');
  const { stdout } = await host.try(...command.split(' '), '-o', 'json');
  const { hosts } = JSON.parse(stdout) as DoctorReport;
  const problems = hosts.flatMap(({ agent, checks }) =>
    checks
      .filter(({ status }) => status === 'warn' || status === 'fail')
      .filter(
        ({ id, status, found }) =>
          !(id === 'data.directory' && status === 'warn' && /when the host restarts .*overlay/.test(found)),
      )
      .map(({ status, id, found, hint = '' }) => `${agent}: ${status} ${id}: ${found}. ${hint}`),
  );
  return { hosts: hosts.length, problems };
}
