import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { etcdBinary, findEtcdBinary } from './etcd-binaries.ts';
import { etcdctl } from './etcd-process.ts';
import { freePorts } from '../free-port.ts';
import { temporaryDirectory } from '../temporary-directory.ts';

export interface EtcdMember {
  readonly name: string;
  readonly dataDir: string;
  readonly endpoint: string;
  readonly peerUrl: string;
}

/** A cluster of several members without agents. Disposing stops it and deletes its data. */
export interface EtcdMembers extends AsyncDisposable {
  readonly members: readonly EtcdMember[];
  member(index: number): EtcdMember;
  /** Starts a member, or starts it again. Does not wait for it. */
  start(member: EtcdMember, ...flags: string[]): void;
  /** Kills all running members at the same time. */
  readonly kill: () => Promise<void>;
  untilHealthy(): Promise<void>;
  /** Adds a member through the first one. Repeats it, because a busy cluster can lose its leader meanwhile. */
  add(member: EtcdMember): Promise<void>;
  /** Saves a snapshot, kills all members and restores the snapshot with etcd's own tool. Starts nothing. */
  restore(token: string): Promise<void>;
}

/** Creates the members of a new cluster and starts them. `spare` members are prepared, but not started. */
export async function startMembers(count: number, spare = 0): Promise<EtcdMembers> {
  const directory = await temporaryDirectory();
  const ports = await freePorts((count + spare) * 2);
  const members = Array.from({ length: count + spare }, (_, index) => ({
    name: `m${index + 1}`,
    dataDir: join(directory.path, `m${index + 1}`),
    endpoint: `http://127.0.0.1:${ports[index * 2] ?? 0}`,
    peerUrl: `http://127.0.0.1:${ports[index * 2 + 1] ?? 0}`,
  }));
  const first = members.slice(0, count);
  const initial = first.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  const running = new Map<string, { readonly kill: () => void; readonly ended: Promise<unknown> }>();
  const kill = async (): Promise<void> => {
    const processes = [...running.values()];
    running.clear();
    for (const process of processes) process.kill();
    await Promise.all(processes.map(({ ended }) => ended));
  };
  const cluster: EtcdMembers = {
    members,
    member: (index) => members[index] ?? failed(`there is no member ${index}`),
    kill,
    start: (member, ...flags) => {
      const child = execa(
        etcdBinary('etcd'),
        [
          ...['--name', member.name, '--data-dir', member.dataDir],
          ...['--listen-client-urls', member.endpoint, '--advertise-client-urls', member.endpoint],
          ...['--listen-peer-urls', member.peerUrl, '--initial-advertise-peer-urls', member.peerUrl],
          ...['--heartbeat-interval', '100', '--election-timeout', '1000', '--initial-cluster', initial],
          // Without this, etcd refuses member changes in its first seconds.
          '--strict-reconfig-check=false',
          ...flags,
        ],
        { reject: false, stdout: 'ignore', stderr: 'ignore' },
      );
      running.set(member.name, { kill: () => void child.kill('SIGKILL'), ended: child });
    },
    untilHealthy: async () => {
      const endpoints = members.filter(({ name }) => running.has(name)).map(({ endpoint }) => endpoint);
      for (let attempt = 1; ; attempt += 1) {
        try {
          await etcdctl(endpoints.join(','), ['endpoint', 'health']);
          return;
        } catch (error) {
          if (attempt === 30) throw error;
        }
      }
    },
    add: async ({ name, peerUrl }) => {
      const endpoint = members[0]?.endpoint ?? '';
      const isAdded = async (): Promise<boolean> =>
        (await etcdctl(endpoint, ['member', 'list']).catch(() => '')).includes(peerUrl);
      for (let attempt = 1; !(await isAdded()); attempt += 1) {
        try {
          await etcdctl(endpoint, ['member', 'add', name, `--peer-urls=${peerUrl}`]);
        } catch (error) {
          if (attempt === 10) throw error;
        }
      }
    },
    restore: async (token) => {
      const snapshot = join(directory.path, `${token}.db`);
      await etcdctl(first[0]?.endpoint ?? '', ['snapshot', 'save', snapshot]);
      await kill();
      for (const { name, peerUrl, dataDir } of first) {
        await rm(dataDir, { recursive: true });
        await execa(
          findEtcdBinary('etcdutl') ?? etcdBinary('etcdctl'),
          [
            ...['snapshot', 'restore', snapshot, '--data-dir', dataDir, '--name', name],
            ...['--initial-advertise-peer-urls', peerUrl, '--initial-cluster', initial],
            ...['--initial-cluster-token', token],
          ],
          { env: { ETCDCTL_API: '3' } },
        );
      }
    },
    [Symbol.asyncDispose]: async () => {
      await kill();
      await directory[Symbol.asyncDispose]();
    },
  };
  for (const member of first) cluster.start(member);
  await cluster.untilHealthy();
  return cluster;
}

function failed(message: string): never {
  throw new Error(message);
}
