import { execa } from 'execa';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { LabCluster, startLab, type LabHost, type LabOptions } from '../support/lab-cluster.ts';
import { etcdThatMayFail, flags } from '../cluster/obstacles.ts';
import { freePorts } from '../support/free-port.ts';
import { QUICK_NODE } from '../support/quick-node/quick-node.ts';
import { TcpProxy } from '../support/tcp-proxy.ts';
import { contentsAt, putKeys } from './cluster-keys.ts';
import { until } from '../support/until.ts';

/**
 * `lost`: the cluster has no quorum. h1 runs, the etcd of h2 has data but does not start, and h3
 * has no data. `serving`: the cluster works.
 */
export type SceneKind = 'lost' | 'serving';

/**
 * The keys of the cluster at the time of the snapshot and at the end, as sorted `key value` lines.
 */
export interface Contents {
  readonly snapshot: readonly string[];
  readonly last: readonly string[];
  readonly clusterId: string;
}

export interface LaneScene extends AsyncDisposable {
  readonly lab: LabCluster;
  readonly hosts: readonly [LabHost, LabHost, LabHost];
  readonly contents: Contents;
  /**
   * Arguments in front of an agent's command line, by host. Used at the next start of the agent.
   */
  readonly launchers: Map<string, readonly string[]>;
}

type Config = Record<string, Record<string, unknown>>;

interface LaneOptions {
  readonly kind: SceneKind;
  /** Whether the restore includes the test restore. If not, the test restore runs beforehand. */
  readonly hasTestRestore: boolean;
  readonly configure?: LabOptions['configure'];
  readonly takeoverAfterSeconds?: number;
  /** Connect the agents of h1 and h2 through proxies in this process. */
  readonly isProxied?: boolean;
}

/** A cluster that is created once and reset before each run. Runs one test at a time. */
export class KillLane {
  readonly #directory: string;
  readonly #kind: SceneKind;
  readonly #hasTestRestore: boolean;
  readonly #takeoverAfterSeconds: number;
  readonly #configure: LabOptions['configure'];
  readonly #launchers = new Map<string, readonly string[]>();
  readonly #isProxied: boolean;
  readonly #listening: Promise<TcpProxy>[] = [];
  #proxies: readonly TcpProxy[] = [];
  #hosts: readonly LabHost[] = [];
  #contents: Contents = { snapshot: [], last: [], clusterId: '' };

  constructor(directory: string, options: LaneOptions) {
    const { kind, hasTestRestore, configure, isProxied = false, takeoverAfterSeconds = 0 } = options;
    this.#takeoverAfterSeconds = takeoverAfterSeconds;
    this.#isProxied = isProxied;
    this.#directory = directory;
    this.#kind = kind;
    this.#hasTestRestore = hasTestRestore;
    this.#configure = configure;
  }

  /** Creates the cluster. Deletes the contents of the directory first. */
  async prepare(): Promise<void> {
    await rm(this.#directory, { recursive: true, force: true });
    await mkdir(this.#directory, { recursive: true });
    const ports = this.#isProxied ? await freePorts(2) : [];
    const lab = await startLab({
      hosts: 3,
      node: QUICK_NODE,
      directory: this.#live,
      etcdProgram: etcdThatMayFail,
      overrides: () => ({
        etcd: { requestTimeoutSeconds: 2 },
        restore: {
          peerGraceSeconds: 10,
          gateTimeoutSeconds: 120,
          takeoverAfterSeconds: this.#takeoverAfterSeconds,
        },
      }),
      configure: (config, host) => this.#proxied(this.#configure?.(config, host) ?? config, host, ports),
    });
    this.#hosts = lab.hosts;
    this.#proxies = await Promise.all(this.#listening);
    await using _lab = lab;
    this.#contents = await this.#fill(lab);
    await lab[Symbol.asyncDispose]();
    const [, h2, h3] = threeOf(lab);
    if (this.#kind === 'lost') {
      await flags.refusesOldData(h2).set();
      await rm(join(h3.dataDir, 'member'), { recursive: true });
    }
    await execa('cp', ['-a', '--sparse=always', this.#live, this.#template]);
  }

  /** Resets the cluster and starts its agents. */
  async open(
    launchers: ReadonlyMap<string, readonly string[]> = new Map(),
    beforeStart: (hosts: readonly LabHost[]) => Promise<void> = () => Promise.resolve(),
  ): Promise<LaneScene> {
    await rm(this.#live, { recursive: true, force: true });
    await execa('cp', ['-a', '--sparse=always', this.#template, this.#live]);
    await beforeStart(this.#hosts);
    this.#launchers.clear();
    for (const [name, words] of launchers) this.#launchers.set(name, words);
    const lab = new LabCluster(this.#hosts, {
      node: QUICK_NODE,
      launcher: ({ name }) => this.#launchers.get(name) ?? [],
    });
    try {
      await Promise.all(this.#hosts.map((host) => lab.startAgent(host)));
      await this.#untilReady(lab);
    } catch (error) {
      await lab[Symbol.asyncDispose]();
      throw error;
    }
    return {
      lab,
      hosts: threeOf(lab),
      contents: this.#contents,
      launchers: this.#launchers,
      [Symbol.asyncDispose]: () => lab[Symbol.asyncDispose](),
    };
  }

  get hosts(): readonly LabHost[] {
    return this.#hosts;
  }

  /** Between h1 and h2. Empty without `isProxied`. */
  get proxies(): readonly TcpProxy[] {
    return this.#proxies;
  }

  get directory(): string {
    return this.#directory;
  }

  get #live(): string {
    return join(this.#directory, 'live');
  }

  get #template(): string {
    return join(this.#directory, 'template');
  }

  /** Replaces the URL of the other host by that of a proxy, in the configurations of h1 and h2. */
  #proxied(config: Config, { name }: LabHost, ports: readonly number[]): Config {
    const other = name === 'h1' ? 'h2' : 'h1';
    const port = ports[this.#listening.length];
    const peers = config['mesh']?.['peers'] as { readonly name: string; readonly url: string }[];
    const peer = peers.find((each) => each.name === other);
    if (port === undefined || name === 'h3' || peer === undefined) return config;
    const proxy = new TcpProxy({ targetPort: Number(new URL(peer.url).port) });
    this.#listening.push(proxy.listen(port));
    const through = peers.map((each) => (each === peer ? { ...peer, url: `ws://127.0.0.1:${port}` } : each));
    return { ...config, mesh: { ...config['mesh'], peers: through } };
  }

  async #fill(lab: LabCluster): Promise<Contents> {
    await lab.untilHealthy();
    const [h1] = threeOf(lab);
    await putKeys(h1, 300, 'key-');
    await until('every agent knows its cluster', async () => {
      const all = await Promise.all(lab.hosts.map((host) => lab.ask(host, 'status', {})));
      return all.every(({ etcd }) => etcd.clusterId !== undefined);
    });
    await lab.json(h1, 'snapshot', 'save');
    if (!this.#hasTestRestore) await lab.json(h1, 'snapshot', 'test-restore');
    const snapshot = await contentsAt(h1);
    await putKeys(h1, 40, 'later-');
    const last = await contentsAt(h1);
    for (const host of lab.hosts) {
      await until('every member has all keys', async () => (await contentsAt(host)).length === last.length);
    }
    const { clusterId = '' } = (await lab.ask(h1, 'status', {})).etcd;
    return { snapshot, last, clusterId };
  }

  async #untilReady(lab: LabCluster): Promise<void> {
    const [h1] = threeOf(lab);
    if (this.#kind === 'serving') {
      await lab.untilHealthy();
      return;
    }
    await until('h1 serves without quorum', async () => {
      const { etcd } = await lab.ask(h1, 'status', {});
      return etcd.process === 'running' && !etcd.hasQuorum;
    });
  }
}

function threeOf({ hosts }: Pick<LabCluster, 'hosts'>): readonly [LabHost, LabHost, LabHost] {
  const [h1, h2, h3] = hosts;
  if (h1 === undefined || h2 === undefined || h3 === undefined) throw new Error('the lab has three hosts');
  return [h1, h2, h3];
}
