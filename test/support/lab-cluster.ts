import { execa } from 'execa';
import { randomBytes } from 'node:crypto';
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { stringify } from 'yaml';
import { AgentError } from '../../src/base/errors/agent-error.ts';
import { callAgent } from '../../src/cli/control-client.ts';
import type { ControlMethod, ControlParams, ControlResult } from '../../src/formats/methods/control.ts';
import { commandLineOf } from '../../src/host/procfs/open-files.ts';
import type { CertificateFiles } from './certificates.ts';
import { etcdBinary } from './etcd/etcd-binaries.ts';
import { etcdctl } from './etcd/etcd-process.ts';
import { freePorts } from './free-port.ts';

/** The program under test, built by tools/prepare.mjs. */
export const LIFEBOAT = fileURLToPath(new URL('../../dist/main.js', import.meta.url));

const ASK_TIMEOUT_MS = 60_000;
/** Long enough for a busy machine that starts three agents and three members at the same time. */
const START_TIMEOUT_MS = 120_000;

/**
 * A `launcher` that gives each agent a session, as a service has. Linux shares the CPU among
 * sessions first, so each busy etcd would otherwise get as much as all agents together.
 */
export function inOwnSession(): readonly string[] {
  return ['setsid'];
}

type LabConfig = Record<string, Record<string, unknown>>;

export interface LabOptions {
  readonly hosts: number;
  /** Contains all files of the lab. The caller removes it. */
  readonly directory: string;
  /** Sections merged into each host's configuration. */
  readonly overrides?: (host: { name: string; directory: string }) => Record<string, Record<string, unknown>>;
  readonly separateWalDir?: boolean;
  /** More flags for every etcd. */
  readonly etcdFlags?: readonly string[];
  /** Added to the environment of the agents and their child processes. */
  readonly env?: Readonly<Record<string, string>>;
  /**
   * Start the agents in separate sessions, so that they outlive this process. The caller stops
   * them.
   */
  readonly agentsOutlive?: boolean;
  /** The program that the agents start instead of etcd. */
  readonly etcdProgram?: (host: { name: string; directory: string; dataDir: string }) => string;
  /** Changes the complete configuration of a host. */
  readonly configure?: (config: LabConfig, host: LabHost) => LabConfig;
  /**
   * TLS for clients of etcd, with client certificates. etcd, the agents and `ctl` use the same
   * certificate.
   */
  readonly clientTls?: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };
  /** A different server certificate for etcd. Default: that of `clientTls`. */
  readonly serverTls?: CertificateFiles;
  /** TLS between the etcd members, with certificates from this CA. */
  readonly peerTls?: CertificateFiles & { readonly caFile: string };
  /** etcd creates its own certificates, for clients and for peers. */
  readonly autoTls?: boolean;
  /** The address on which all processes listen, for example `[::1]`. */
  readonly loopback?: string;
  /** Arguments in front of each agent's command line, for example `env` with variables. */
  readonly launcher?: (host: LabHost) => readonly string[];
  /** The program of a host's agent and commands, for example of an earlier release. Default: `LIFEBOAT`. */
  readonly program?: (host: LabHost) => string;
  /** The `node` that runs the agents and the commands. Default: that of this process. */
  readonly node?: string;
  /** More flags for every etcdctl. */
  readonly ctlFlags?: readonly string[];
  /** The number of agents to start. The other hosts are only configured. Default: all. */
  readonly started?: number;
}

/** A host of the lab: an agent and its etcd, both on loopback. */
export interface LabHost {
  readonly name: string;
  readonly directory: string;
  readonly configFile: string;
  readonly socket: string;
  readonly dataDir: string;
  readonly clientUrl: string;
  readonly peerUrl: string;
  /** The base URL of /metrics, /healthz and /readyz. */
  readonly monitoringUrl: string;
  readonly meshPort: number;
}

export interface CliResult {
  readonly exitCode: number;
  readonly stdout: string;
  readonly stderr: string;
}

/** The agents and members of a cluster, as local processes. Disposing kills all of them. */
export class LabCluster implements AsyncDisposable {
  readonly hosts: readonly LabHost[];
  readonly #agents = new Map<string, ReturnType<typeof spawnAgent>>();
  readonly #launch: AgentLaunch;

  constructor(hosts: readonly LabHost[], launch: AgentLaunch = {}) {
    this.hosts = hosts;
    this.#launch = launch;
  }

  host(index: number): LabHost {
    const host = this.hosts[index];
    if (host === undefined) throw new Error(`the lab has ${this.hosts.length} hosts`);
    return host;
  }

  /** Starts a host's agent and waits until it responds. */
  async startAgent(host: LabHost): Promise<void> {
    const agent = spawnAgent(host, this.#launch);
    this.#agents.set(host.name, agent);
    const deadline = performance.now() + START_TIMEOUT_MS;
    while (performance.now() < deadline) {
      try {
        await this.ask(host, 'status', {});
        return;
      } catch (error) {
        // An agent of an earlier release answers in another shape.
        if (error instanceof AgentError && error.code === 'PROTOCOL_MISMATCH') return;
        if (agent.exitCode !== null) break;
        await sleep(50);
      }
    }
    throw new Error(`the agent of ${host.name} does not serve:\n${await this.agentLog(host)}`);
  }

  /** For the message of a failed test: whether each agent runs, and the end of its log. */
  async describeAgents(): Promise<string> {
    const describe = async (host: LabHost): Promise<string> => {
      const agent = this.#agents.get(host.name);
      const end = agent === undefined ? 'the test' : (agent.signalCode ?? agent.exitCode);
      const state = end === null ? 'runs' : `was ended by ${end}`;
      return `the agent of ${host.name} ${state}:\n${(await this.agentLog(host)).slice(-3000)}`;
    };
    return (await Promise.all(this.hosts.map(describe))).join('\n');
  }

  agentPid(host: LabHost): number {
    return this.#agents.get(host.name)?.pid ?? 0;
  }

  /** Stops an agent. Does not stop its etcd. */
  async stopAgent(host: LabHost, signal: NodeJS.Signals): Promise<void> {
    const agent = this.#agents.get(host.name);
    if (agent === undefined) return;
    agent.kill(signal);
    await agent;
    this.#agents.delete(host.name);
  }

  /** Runs `lifeboat ARGS` against a host's agent, as an operator on that host would. */
  async cli(host: LabHost, ...args: string[]): Promise<CliResult> {
    const { node = process.execPath, program } = this.#launch;
    const words = [program?.(host) ?? LIFEBOAT, '--socket', host.socket, ...args];
    const result = await execa(node, words, { reject: false });
    return { exitCode: result.exitCode ?? -1, stdout: result.stdout, stderr: result.stderr };
  }

  /** Calls a method on an agent's socket directly. Faster than `cli`. */
  async ask<M extends ControlMethod>(
    host: LabHost,
    method: M,
    params: ControlParams<M>,
  ): Promise<ControlResult<M>> {
    const signal = AbortSignal.timeout(ASK_TIMEOUT_MS);
    return await callAgent({ socketPath: host.socket, method, params, signal });
  }

  /** Runs `cli` with `-o json` and returns the parsed output. Throws if the command fails. */
  async json<T>(host: LabHost, ...args: string[]): Promise<T> {
    const { exitCode, stdout, stderr } = await this.cli(host, '-o', 'json', ...args);
    if (exitCode !== 0)
      throw new Error(`lifeboat ${args.join(' ')} ended with ${exitCode}: ${stdout}${stderr}`);
    return JSON.parse(stdout.trim().split('\n').at(-1) ?? '') as T;
  }

  async ctl(host: LabHost, ...args: string[]): Promise<string> {
    return await etcdctl(host.clientUrl, [...ctlFlagsOf(this.#launch), ...args]);
  }

  async agentLog(host: LabHost): Promise<string> {
    return await readFile(join(host.directory, 'agent.log'), 'utf8').catch(() => '');
  }

  /** Returns the process ID of a host's etcd from its agent, or 0 if etcd is stopped. */
  async etcdPid(host: LabHost): Promise<number> {
    const { etcd } = await this.ask(host, 'status', {});
    return etcd.pid ?? 0;
  }

  async untilHealthy(): Promise<void> {
    for (const host of this.hosts) {
      if (!this.#agents.has(host.name)) continue;
      for (let attempt = 0; ; attempt += 1) {
        try {
          await this.ctl(host, 'endpoint', 'health');
          break;
        } catch (error) {
          if (attempt === 100) throw new Error(`${host.name} is not healthy`, { cause: error });
          await sleep(50);
        }
      }
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(
      this.hosts.map(async (host) => {
        await this.stopAgent(host, 'SIGKILL');
        // etcd survives a crash of the agent.
        await killProcessesNaming(`${host.directory}/`);
      }),
    );
  }
}

/** Writes the configuration of every host and starts the agents. The agents start etcd. */
export async function startLab(options: LabOptions): Promise<LabCluster> {
  const ports = await freePorts(options.hosts * 4);
  const secretFile = join(options.directory, 'mesh-secret');
  await mkdir(options.directory, { recursive: true });
  await writeFile(secretFile, randomBytes(32).toString('hex'), { mode: 0o600 });
  const places = Array.from({ length: options.hosts }, (_, index) => placeOf(options, index, ports));
  for (const place of places) await writeConfig(place, places, secretFile, options);
  const lab = new LabCluster(places, options);
  try {
    await Promise.all(places.slice(0, options.started).map((host) => lab.startAgent(host)));
  } catch (error) {
    await lab[Symbol.asyncDispose]();
    throw error;
  }
  return lab;
}

function placeOf(options: LabOptions, index: number, ports: readonly number[]): LabHost {
  const name = `h${index + 1}`;
  const directory = join(options.directory, name);
  const scheme = options.clientTls === undefined && options.autoTls !== true ? 'http' : 'https';
  const peerScheme = options.peerTls === undefined && options.autoTls !== true ? 'http' : 'https';
  const loopback = options.loopback ?? '127.0.0.1';
  const [clientPort = 0, peerPort = 0, meshPort = 0, monitoringPort = 0] = ports.slice(index * 4);
  return {
    name,
    directory,
    configFile: join(directory, 'lifeboat.yaml'),
    socket: join(directory, 'control.sock'),
    dataDir: join(directory, 'etcd'),
    clientUrl: `${scheme}://${loopback}:${clientPort}`,
    peerUrl: `${peerScheme}://${loopback}:${peerPort}`,
    monitoringUrl: `http://127.0.0.1:${monitoringPort}`,
    meshPort,
  };
}

async function writeConfig(
  place: LabHost,
  places: readonly LabHost[],
  secretFile: string,
  options: LabOptions,
): Promise<void> {
  await mkdir(place.directory, { recursive: true });
  const overrides = options.overrides?.(place) ?? {};
  const config = baseConfig(place, places, secretFile, options);
  for (const [section, keys] of Object.entries(overrides)) config[section] = { ...config[section], ...keys };
  await writeFile(place.configFile, stringify(options.configure?.(config, place) ?? config));
}

function baseConfig(
  place: LabHost,
  places: readonly LabHost[],
  secretFile: string,
  options: LabOptions,
): Record<string, Record<string, unknown>> {
  const walDir = options.separateWalDir === true ? join(place.directory, 'wal') : undefined;
  const loopback = options.loopback ?? '127.0.0.1';
  return {
    agent: { name: place.name, stateDir: join(place.directory, 'state'), controlSocket: place.socket },
    etcd: {
      memberName: place.name,
      endpoint: place.clientUrl,
      peerUrls: [place.peerUrl],
      dataDir: place.dataDir,
      binary: etcdBinary('etcd'),
      requestTimeoutSeconds: 3,
      ...agentTlsOf(place, options),
      ...(walDir === undefined ? {} : { walDir }),
    },
    supervisor: {
      kind: 'process',
      command: [
        options.etcdProgram?.(place) ?? etcdBinary('etcd'),
        ...['--name', place.name, '--data-dir', place.dataDir],
        ...(walDir === undefined ? [] : ['--wal-dir', walDir]),
        ...['--listen-client-urls', place.clientUrl, '--advertise-client-urls', place.clientUrl],
        ...['--listen-peer-urls', place.peerUrl, '--initial-advertise-peer-urls', place.peerUrl],
        ...['--initial-cluster', places.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join(',')],
        ...['--initial-cluster-token', 'lab', '--initial-cluster-state', 'new'],
        ...['--heartbeat-interval', '50', '--election-timeout', '500'],
        ...clientTlsFlags(options),
        ...peerTlsFlags(options),
        ...(options.autoTls === true ? ['--auto-tls', '--peer-auto-tls'] : []),
        ...(options.etcdFlags ?? []),
      ],
    },
    mesh: {
      listen: `${loopback}:${place.meshPort}`,
      peers: places
        .filter(({ name }) => name !== place.name)
        .map(({ name, meshPort }) => ({ name, url: `ws://${loopback}:${meshPort}` })),
      secretFile,
    },
    monitoring: { listen: new URL(place.monitoringUrl).host },
    // Tests expect only the snapshots that they take.
    snapshots: { copies: 0 },
    restore: { peerGraceSeconds: 5, gateTimeoutSeconds: 60 },
  };
}

function agentTlsOf({ dataDir }: LabHost, { clientTls, autoTls }: LabOptions): { tls?: object } {
  if (autoTls === true) return { tls: { caFile: join(dataDir, 'fixtures/client/cert.pem') } };
  return clientTls === undefined ? {} : { tls: { ...clientTls } };
}

function clientTlsFlags({ clientTls, serverTls }: LabOptions): string[] {
  if (clientTls === undefined) return [];
  const { caFile } = clientTls;
  const { certFile, keyFile } = serverTls ?? clientTls;
  return ['--client-cert-auth', '--trusted-ca-file', caFile, '--cert-file', certFile, '--key-file', keyFile];
}

function peerTlsFlags({ peerTls }: LabOptions): string[] {
  if (peerTls === undefined) return [];
  const { caFile, certFile, keyFile } = peerTls;
  return [
    ...['--peer-client-cert-auth', '--peer-trusted-ca-file', caFile],
    ...['--peer-cert-file', certFile, '--peer-key-file', keyFile],
  ];
}

function ctlFlagsOf({ clientTls, ctlFlags = [] }: Pick<LabOptions, 'clientTls' | 'ctlFlags'>): string[] {
  if (clientTls === undefined) return [...ctlFlags];
  const { caFile, certFile, keyFile } = clientTls;
  return ['--cacert', caFile, '--cert', certFile, '--key', keyFile, ...ctlFlags];
}

type AgentLaunch = Pick<
  LabOptions,
  'env' | 'agentsOutlive' | 'clientTls' | 'ctlFlags' | 'launcher' | 'node' | 'program'
>;

function spawnAgent(
  host: LabHost,
  { env = {}, agentsOutlive = false, launcher, node, program }: AgentLaunch,
) {
  const agentWords = [
    node ?? process.execPath,
    program?.(host) ?? LIFEBOAT,
    'agent',
    '--config',
    host.configFile,
  ];
  const [file = '', ...words] = [...(launcher?.(host) ?? []), ...agentWords];
  const agent = execa(file, words, {
    env,
    reject: false,
    stdin: 'ignore',
    stdout: 'ignore',
    stderr: { file: join(host.directory, 'agent.log'), append: true },
    // Stop the agents if the test process crashes.
    cleanup: !agentsOutlive,
    detached: agentsOutlive,
  });
  if (agentsOutlive) agent.unref();
  return agent;
}

/** Kills all other processes whose command line contains `text`, and waits until they have ended. */
export async function killProcessesNaming(text: string): Promise<void> {
  for (let attempt = 0; attempt < 100; attempt += 1) {
    const pids = await processesNaming(text);
    if (pids.length === 0) return;
    for (const pid of pids) kill(pid);
    await sleep(20);
  }
  throw new Error(`a process with ${text} in its command line does not end`);
}

/** Returns the IDs of other processes whose command line contains `text`. */
export async function processesNaming(text: string): Promise<number[]> {
  const pids: number[] = [];
  for (const entry of await readdir('/proc')) {
    const pid = Number(entry);
    if (!Number.isInteger(pid) || pid === process.pid) continue;
    if ((await commandLineOf(pid)).some((argument) => argument.includes(text))) pids.push(pid);
  }
  return pids;
}

function kill(pid: number): void {
  try {
    process.kill(pid, 'SIGKILL');
  } catch {
    // The process has already ended.
  }
}
