import { mkdir, readFile, rm, stat, statfs, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { majorityOf } from '../../src/base/majority.ts';
import { etcdBinary } from '../support/etcd/etcd-binaries.ts';
import { freePorts } from '../support/free-port.ts';
import {
  inOwnSession,
  killProcessesNaming,
  processesNaming,
  startLab,
  type LabCluster,
  type LabHost,
  type LabOptions,
} from '../support/lab-cluster.ts';
import { QUICK_NODE } from '../support/quick-node/quick-node.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { until } from '../support/until.ts';
import { Client } from './client.ts';
import { makeCredentials, type Credentials } from './credentials.ts';
import { base64, Gateway } from './gateway.ts';
import { PeerNetwork } from './peer-network.ts';
import { hostName, type Scenario } from './scenario.ts';
import { growOld } from './without-agents.ts';

export const SMALL_QUOTA_BYTES = 1_000_000;
export const LARGE_QUOTA_BYTES = 100_000_000;

/**
 * What the lab has done to a host. `down`: etcd exits at once on its present data. `starting`: etcd has had
 * no quorum since its start, so it may answer no client. `respelled`: the member list has another peer URL.
 */
export type Condition =
  'down' | 'starting' | 'frozen' | 'cut-off' | 'wiped' | 'respelled' | 'no-agent' | 'no-login' | 'left-out';

interface Parts {
  readonly lab: LabCluster;
  readonly credentials: Credentials;
  readonly network: PeerNetwork;
  /** The main.js under test. */
  readonly program: string;
}

/** The hosts of a run, and what the lab knows about them without asking the product. */
export class Site implements Parts {
  readonly lab: LabCluster;
  readonly credentials: Credentials;
  readonly network: PeerNetwork;
  readonly program: string;
  readonly client: Client;
  /** Whether a snapshot can have an alarm or exceed the quota. The product may then refuse it. */
  hadTrouble = false;
  readonly #conditions = new Map<LabHost, Set<Condition>>();

  constructor({ lab, credentials, network, program }: Parts) {
    this.lab = lab;
    this.credentials = credentials;
    this.network = network;
    this.program = program;
    this.client = new Client(new Gateway(credentials.client), () =>
      this.#answering().map(({ clientUrl }) => clientUrl),
    );
  }

  conditionsOf(host: LabHost): Set<Condition> {
    const conditions = this.#conditions.get(host) ?? new Set();
    this.#conditions.set(host, conditions);
    return conditions;
  }

  hostsWith(...conditions: Condition[]): LabHost[] {
    return this.lab.hosts.filter((host) => conditions.some((one) => this.conditionsOf(host).has(one)));
  }

  hostsWithout(...conditions: Condition[]): LabHost[] {
    return this.lab.hosts.filter((host) => !this.hostsWith(...conditions).includes(host));
  }

  /** Returns the hosts whose etcd may run and reach the others. Wiped hosts come last. */
  connected(): LabHost[] {
    const isWiped = (host: LabHost): number => Number(this.conditionsOf(host).has('wiped'));
    return this.hostsWithout('down', 'frozen', 'cut-off', 'left-out').sort((a, b) => isWiped(a) - isWiped(b));
  }

  expectsQuorum(): boolean {
    const voters = this.connected().filter((host) => !this.conditionsOf(host).has('wiped'));
    return voters.length >= this.#majority();
  }

  /** Whether a host with an agent still has the data of its member. */
  hasRecords(): boolean {
    return this.hostsWithout('wiped', 'no-agent').length > 0;
  }

  #answering(): LabHost[] {
    const hosts = this.connected();
    return hosts.filter(
      (host) => hosts.length >= this.#majority() || !this.conditionsOf(host).has('starting'),
    );
  }

  #majority(): number {
    return majorityOf(this.hostsWithout('left-out').length);
  }

  async etcdPids({ dataDir }: LabHost): Promise<number[]> {
    return await processesNaming(dataDir);
  }

  /** Lets etcd exit at once, on its present data or on any. Data that a restore or a rejoin brings is not affected. */
  async keepDown(host: LabHost, on: 'present data' | 'any data'): Promise<void> {
    this.conditionsOf(host).add('down');
    const member = await stat(join(host.dataDir, 'member')).catch(() => undefined);
    await writeFile(downFile(host), on === 'any data' ? 'any' : String(member?.ino ?? 'none'));
  }

  async letStart(host: LabHost): Promise<void> {
    if (this.conditionsOf(host).delete('down')) this.conditionsOf(host).add('starting');
    await rm(downFile(host), { force: true });
  }

  async startAgent(host: LabHost): Promise<void> {
    await this.network.open(host);
    await this.lab.startAgent(host);
    this.conditionsOf(host).delete('no-agent');
  }

  /** Restarts an agent and its etcd with a changed configuration. */
  async reconfigure(host: LabHost, change: (config: string) => string): Promise<void> {
    await this.lab.stopAgent(host, 'SIGKILL');
    await killProcessesNaming(host.dataDir);
    await writeFile(host.configFile, change(await readFile(host.configFile, 'utf8')));
    await this.startAgent(host);
  }

  /** Waits until etcd has noticed what the lab did: members of a majority serve, and all others have no leader. */
  async settle(): Promise<void> {
    if (!this.expectsQuorum() && this.connected().length >= this.#majority()) {
      // It depends on the product whether wiped members run, and on their logs whether they can vote.
      const hasQuorum = async (): Promise<boolean> => (await this.client.tryRead()) !== undefined;
      await until('a quorum with wiped members', hasQuorum, 10_000).catch(() => undefined);
      return;
    }
    const serving = this.expectsQuorum() ? this.connected() : [];
    for (const host of this.hostsWithout('down', 'frozen', 'wiped', 'left-out')) {
      const serves = serving.includes(host);
      await until(`${host.name} ${serves ? 'serves' : 'has no leader'}`, async () => {
        if (!serves && this.conditionsOf(host).has('starting')) return (await this.etcdPids(host)).length > 0;
        if (!serves)
          return /^etcd_server_has_leader 0$/m.test(await this.client.gateway.metrics(host.clientUrl));
        await this.client.gateway.call(host.clientUrl, 'kv/range', { key: base64('/') });
        this.conditionsOf(host).delete('starting');
        return true;
      });
    }
  }

  /** Waits until each agent is connected to exactly the agents that run. */
  async untilLinked(): Promise<void> {
    const agents = this.hostsWithout('no-agent');
    for (const host of agents) {
      await until(`the links of ${host.name}`, async () => {
        const { peers } = await this.lab.ask(host, 'status', {});
        if (peers.filter(({ state }) => state === 'connected').length === agents.length - 1) return true;
        throw new Error(`${JSON.stringify(peers)}\n${await this.lab.describeAgents()}`);
      });
    }
  }
}

export interface SiteExtras extends Pick<LabOptions, 'configure' | 'etcdFlags' | 'launcher'> {
  readonly beforeStart?: (hosts: readonly LabHost[]) => Promise<void>;
}

/** Starts the hosts of a scenario. `cleanups` gets what ends them, also if the start fails. */
export async function openSite(
  scenario: Pick<Scenario, 'members' | 'login' | 'hasSmallQuota' | 'disaster' | 'isOld' | 'hasLog'>,
  program: string,
  cleanups: AsyncDisposable[],
  { beforeStart, configure = (config) => config, etcdFlags = [], ...extras }: SiteExtras = {},
): Promise<Site> {
  const scratch = await temporaryDirectory(await scratchParent());
  // A tmpfs can forbid programs.
  const scripts = await temporaryDirectory();
  cleanups.push(scratch, scripts);
  const names = Array.from({ length: scenario.members }, (_, index) => hostName(index));
  const credentials = await makeCredentials(scenario.login, scratch.path);
  const ports = await freePorts(scenario.disaster.some(({ kind }) => kind === 'cut-off') ? names.length : 0);
  const network = new PeerNetwork(new Map(ports.map((port, index) => [hostName(index), port])));
  for (const name of names) {
    await credentials.write(name, true);
    await writeStartScript(join(scripts.path, name), join(scratch.path, name));
  }
  const withNetwork = withFlags((host) => ({
    '--listen-peer-urls': network.listenUrlOf(host),
    '--heartbeat-interval': '100',
    '--election-timeout': '1000',
  }));
  const lab = await startLab({
    launcher: inOwnSession,
    ...extras,
    ...credentials.lab,
    hosts: scenario.members,
    directory: scratch.path,
    started: 0,
    node: QUICK_NODE,
    program: () => program,
    env: { AWS_EC2_METADATA_DISABLED: 'true' },
    etcdProgram: ({ name }) => join(scripts.path, name, 'etcd'),
    etcdFlags: [
      '--bcrypt-cost',
      '4',
      '--quota-backend-bytes',
      String(scenario.hasSmallQuota ? SMALL_QUOTA_BYTES : LARGE_QUOTA_BYTES),
      ...etcdFlags,
    ],
    overrides: ({ name }) => ({
      etcd: credentials.configOf(name),
      ...(scenario.hasLog === true && { snapshots: { log: {} } }),
      supervisor: { stopTimeoutSeconds: 3, restartBackoff: { firstSeconds: 1, longestSeconds: 3 } },
      restore: { peerGraceSeconds: 20, gateTimeoutSeconds: 30 },
    }),
    configure: (config, host) => configure(withNetwork(config, host), host),
  });
  cleanups.push(network, lab);
  const site = new Site({ lab, credentials, network, program });
  await beforeStart?.(lab.hosts);
  if (scenario.isOld) await growOld(site);
  await Promise.all(lab.hosts.map((host) => site.startAgent(host)));
  await site.settle();
  for (const host of lab.hosts) await until(`${host.name} knows its cluster`, () => knowsCluster(host));
  await site.client.readAccess();
  return site;
}

export function respelledUrlOf({ peerUrl }: LabHost): string {
  return peerUrl.replace('127.0.0.1', 'localhost');
}

async function knowsCluster({ directory }: LabHost): Promise<boolean> {
  const text = await readFile(join(directory, 'state', 'lineage.json'), 'utf8');
  // The file can have the cluster IDs of the peers earlier.
  return 'clusterId' in (JSON.parse(text) as object);
}

/** Replaces the values of flags in the command of etcd. */
export function withFlags(
  valuesOf: (host: LabHost) => Record<string, string>,
): NonNullable<LabOptions['configure']> {
  return (config, host) => {
    const words = config['supervisor']?.['command'] as string[];
    const command = words.map((word, index) => valuesOf(host)[words[index - 1] ?? ''] ?? word);
    return { ...config, supervisor: { ...config['supervisor'], command } };
  };
}

function downFile({ directory }: Pick<LabHost, 'directory'>): string {
  return join(directory, 'down');
}

/** The script has etcd's name, by which the agent knows it again. */
async function writeStartScript(place: string, directory: string): Promise<void> {
  const lines = [
    '#!/bin/sh',
    `case "$* " in *"${directory}/etcd "*)`,
    `  case "$(cat ${downFile({ directory })} 2>/dev/null || echo no)" in`,
    `    any | "$(stat -c %i ${directory}/etcd/member 2>/dev/null)") echo "input/output error"; exit 1`,
    '  esac',
    'esac',
    `exec ${etcdBinary('etcd')} "$@"`,
  ];
  await mkdir(place);
  await writeFile(join(place, 'etcd'), `${lines.join('\n')}\n`, { mode: 0o755 });
}

/** Each member reserves 128 MB for its log, and a restore keeps the old one. */
async function scratchParent(): Promise<string> {
  const memory = await statfs('/dev/shm').catch(() => undefined);
  return memory !== undefined && memory.bavail * memory.bsize > 12e9 ? '/dev/shm' : tmpdir();
}
