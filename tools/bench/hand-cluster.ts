import { execa } from 'execa';
import { mkdir, rename, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { etcdBinary, findEtcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { freePorts } from '../../test/support/free-port.ts';

interface HandMember {
  readonly name: string;
  readonly directory: string;
  readonly dataDir: string;
  readonly snapshot: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
}

/** Three members without agents, restored as etcd's documentation tells a person to do it. */
export class HandCluster implements AsyncDisposable {
  readonly #members: readonly HandMember[];
  readonly #flags: readonly string[];
  #running: ReturnType<typeof spawnEtcd>[] = [];
  #restores = 0;

  constructor(members: readonly HandMember[], flags: readonly string[]) {
    this.#members = members;
    this.#flags = flags;
  }

  get clientUrls(): string[] {
    return this.#members.map(({ clientUrl }) => clientUrl);
  }

  /** Where the caller puts the snapshot. Only the first host holds it, as on the other side. */
  get snapshot(): string {
    return this.#members[0]?.snapshot ?? '';
  }

  start(): void {
    for (const member of this.#members) this.#startMember(member);
  }

  /** One after the other: all at once, the leader waits 5 s for a successor that stops too. */
  async stop(signal: NodeJS.Signals = 'SIGTERM'): Promise<void> {
    for (const etcd of this.#running) {
      etcd.kill(signal);
      await etcd;
    }
    this.#running = [];
  }

  /** Copies the file from the first host to the others, as `scp` would, and restores on all of them at once. */
  async restore(): Promise<void> {
    const [, ...others] = this.#members;
    await Promise.all(others.map(({ snapshot }) => execa('cp', [this.snapshot, snapshot])));
    this.#restores += 1;
    await Promise.all(this.#members.map((member) => this.#restoreMember(member)));
  }

  /**
   * Like `restore` and `start`, but no host waits for another.
   *
   * @param database - The `member/snap/db` of a survivor, in place of the snapshot.
   */
  async recover(database?: string): Promise<void> {
    this.#restores += 1;
    const from = database ?? this.snapshot;
    await Promise.all(
      this.#members.map(async (member) => {
        if (member.snapshot !== from) await execa('cp', [from, member.snapshot]);
        await this.#restoreMember(member, database === undefined ? [] : ['--skip-hash-check']);
        this.#startMember(member);
      }),
    );
  }

  /** Gives the first member a copy of the data of a survivor, for `forceNewCluster`. */
  async inherit(dataDir: string): Promise<void> {
    await execa('cp', ['-a', dataDir, this.#members[0]?.dataDir ?? '']);
  }

  /** Starts the first member alone, and then adds the others one by one, as learners. */
  async forceNewCluster(): Promise<void> {
    const [first, ...others] = this.#members;
    if (first === undefined) return;
    const idAt = async (url: string): Promise<string> =>
      (await untilAnswered(first, 'member', 'list'))
        .split('\n')
        .find((line) => line.includes(url))
        ?.split(',')[0] ?? '';
    this.#startMember(first, ['--force-new-cluster']);
    await untilAnswered(first, 'get', 'a');
    await untilAnswered(first, 'member', 'update', await idAt('http'), '--peer-urls', first.peerUrl);
    for (const [place, member] of others.entries()) {
      await untilAnswered(first, 'member', 'add', member.name, '--learner', '--peer-urls', member.peerUrl);
      const cluster = this.#initialCluster()
        .split(',')
        .slice(0, place + 2)
        .join(',');
      this.#startMember(member, ['--initial-cluster-state', 'existing', '--initial-cluster', cluster]);
      await untilAnswered(first, 'member', 'promote', await idAt(`${member.peerUrl},`));
      await untilAnswered(member, 'get', 'a');
    }
  }

  /** Leaves only the snapshot on the first host. */
  async destroy(): Promise<void> {
    await this.tidy();
    for (const { dataDir } of this.#members) await rm(dataDir, { recursive: true });
  }

  /** What a restore left beside the new data, before the next one. */
  async tidy(): Promise<void> {
    const [, ...others] = this.#members;
    for (const { snapshot } of others) await rm(snapshot, { force: true });
    for (const { dataDir } of this.#members) {
      await rm(`${dataDir}.before`, { recursive: true, force: true });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.stop('SIGKILL');
  }

  #startMember(member: HandMember, flags: readonly string[] = []): void {
    this.#running.push(spawnEtcd([...this.#flagsOf(member), ...flags], join(member.directory, 'etcd.log')));
  }

  async #restoreMember(member: HandMember, flags: readonly string[] = []): Promise<void> {
    await rename(member.dataDir, `${member.dataDir}.before`).catch(() => undefined);
    const tool = findEtcdBinary('etcdutl') ?? etcdBinary('etcdctl');
    await execa(
      tool,
      [
        ...['snapshot', 'restore', member.snapshot, '--data-dir', member.dataDir, '--name', member.name],
        ...['--initial-advertise-peer-urls', member.peerUrl, '--initial-cluster', this.#initialCluster()],
        ...['--initial-cluster-token', `by-hand-${this.#restores}`, ...flags],
      ],
      { env: { ETCDCTL_API: '3' } },
    );
  }

  #initialCluster(): string {
    return this.#members.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',');
  }

  /** As test/support/lab-cluster.ts runs them. */
  #flagsOf({ name, dataDir, clientUrl, peerUrl }: HandMember): string[] {
    return [
      ...['--name', name, '--data-dir', dataDir],
      ...['--listen-client-urls', clientUrl, '--advertise-client-urls', clientUrl],
      ...['--listen-peer-urls', peerUrl, '--initial-advertise-peer-urls', peerUrl],
      ...['--initial-cluster', this.#initialCluster(), '--initial-cluster-state', 'new'],
      ...['--heartbeat-interval', '50', '--election-timeout', '500'],
      ...this.#flags,
    ];
  }
}

export async function planHandCluster(
  directory: string,
  hosts: number,
  etcdFlags: readonly string[],
): Promise<HandCluster> {
  const ports = await freePorts(hosts * 2);
  const members = Array.from({ length: hosts }, (_, index) => {
    const name = `hand${index + 1}`;
    const own = join(directory, name);
    const [clientPort = 0, peerPort = 0] = ports.slice(index * 2);
    return {
      name,
      directory: own,
      dataDir: join(own, 'etcd'),
      snapshot: join(own, 'snapshot.db'),
      clientUrl: `http://127.0.0.1:${clientPort}`,
      peerUrl: `http://127.0.0.1:${peerPort}`,
    };
  });
  for (const member of members) await mkdir(member.directory, { recursive: true });
  return new HandCluster(members, etcdFlags);
}

/** Repeats a command of etcdctl. etcd refuses a change of members until all have been connected for 5 s. */
async function untilAnswered({ clientUrl }: HandMember, ...words: string[]): Promise<string> {
  const options = ['--endpoints', clientUrl, '--command-timeout=1s', '--dial-timeout=1s'];
  for (const endMs = performance.now() + 300_000; ;) {
    const { failed, stdout, stderr } = await execa(etcdBinary('etcdctl'), [...options, ...words], {
      reject: false,
    });
    if (!failed) return stdout;
    if (performance.now() > endMs) throw new Error(`etcdctl ${words.join(' ')}: ${stderr}`);
    await sleep(50);
  }
}

function spawnEtcd(flags: readonly string[], logFile: string) {
  return execa(etcdBinary('etcd'), flags, {
    reject: false,
    stdin: 'ignore',
    stdout: 'ignore',
    stderr: { file: logFile, append: true },
  });
}
