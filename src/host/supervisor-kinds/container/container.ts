import { request, type IncomingMessage } from 'node:http';
import { buffer, json, text } from 'node:stream/consumers';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { orTimeout } from '../../../base/time/time-limit.ts';
import { containerFacts, type ContainerFacts } from '../../../formats/host/container-inspect.ts';
import type { ContainerSettings } from '../../config/sections/config-schema.ts';
import { identifyProcess, isAlive, type ProcessIdentity } from '../../procfs/process-identity.ts';
import { addressOfContainer, pidOfContainer } from './container-facts.ts';

const SOCKETS = { docker: '/run/docker.sock', podman: '/run/podman/podman.sock' } as const;
/** At boot, the first request waits for the start of the engine. */
const TIMEOUT_MS = 60_000;
const LOG_LINES = 200;
/** Without a terminal, each part of the output has a header that ends with its size. */
const LOG_HEADER_BYTES = 8;

/**
 * One container, by its name, so that it can be made anew. Uses the API of Docker, which Podman also
 * serves: the program `podman` could not run in the unit of the agent.
 *
 * All methods throw `SUPERVISOR_FAILED` if the engine does not answer, or refuses.
 */
export class Container {
  /** For messages. */
  readonly title: string;
  readonly engine: ContainerSettings['engine'];
  readonly #settings: ContainerSettings;
  #seen: { readonly process: ProcessIdentity; readonly address: string } | undefined;

  constructor(settings: ContainerSettings) {
    this.title = `the container ${settings.name}`;
    this.engine = settings.engine;
    this.#settings = settings;
  }

  /** Returns `undefined` if the container does not exist. */
  async inspect(signal: AbortSignal): Promise<ContainerFacts | undefined> {
    return await this.#call(
      'GET json',
      async (body) => containerFacts.parse(JSON.parse(await text(body))),
      signal,
    );
  }

  async require(signal: AbortSignal): Promise<ContainerFacts> {
    const facts = await this.inspect(signal);
    if (facts !== undefined) return facts;
    const { engine, name } = this.#settings;
    throw new AgentError(
      'SUPERVISOR_FAILED',
      `${engine} has no container ${name}. Create it again, for example with \`compose up --no-start\``,
    );
  }

  async start(signal: AbortSignal): Promise<void> {
    await this.#call('POST start', text, signal);
  }

  /** Counts the running containers with this label, such as `NAME=value`. */
  async countWithLabel(label: string, signal: AbortSignal): Promise<number> {
    const filters = encodeURIComponent(JSON.stringify({ label: [label] }));
    const list = await this.#call(`GET /containers/json?filters=${filters}`, json, signal);
    return Array.isArray(list) ? list.length : 0;
  }

  /** The engine kills the container after `graceSeconds`, and does not restart it. */
  async stop(graceSeconds: number, signal: AbortSignal): Promise<void> {
    await this.#call(
      `POST stop?t=${Math.ceil(graceSeconds)}`,
      text,
      signal,
      TIMEOUT_MS + graceSeconds * 1000,
    );
  }

  async readLog({ Config }: ContainerFacts, sinceMs: number, signal: AbortSignal): Promise<string> {
    const query = `stdout=1&stderr=1&tail=${LOG_LINES}&since=${(sinceMs / 1000).toFixed(3)}`;
    const bytes = (await this.#call(`GET logs?${query}`, buffer, signal)) ?? Buffer.alloc(0);
    if (Config.Tty === true) return bytes.toString();
    const parts: Buffer[] = [];
    for (let start = LOG_HEADER_BYTES; start <= bytes.length;) {
      const end = start + bytes.readUInt32BE(start - 4);
      parts.push(bytes.subarray(start, end));
      start = end + LOG_HEADER_BYTES;
    }
    return Buffer.concat(parts).toString();
  }

  /** Passes a tar archive of a path to `read`. Returns `undefined` if there is no such path. */
  async readArchive<T>(
    path: string,
    read: (body: IncomingMessage) => Promise<T>,
    signal: AbortSignal,
  ): Promise<T | undefined> {
    return await this.#call(`GET archive?path=${encodeURIComponent(path)}`, read, signal);
  }

  /**
   * Returns the present IP address. It is kept only while the process lives, because another
   * container can get it afterwards.
   *
   * @throws {AgentError} `ETCD_UNREACHABLE`
   */
  readonly findAddress = async (signal: AbortSignal): Promise<string> => {
    const seen = this.#seen;
    if (seen !== undefined && (await isAlive(seen.process))) return seen.address;
    const facts = await this.inspect(signal).catch((cause: unknown) => {
      throw new AgentError(
        'ETCD_UNREACHABLE',
        `the address of ${this.title} is unknown: ${messageOf(cause)}`,
        { cause },
      );
    });
    const [pid, address] = [pidOfContainer(facts), facts && addressOfContainer(facts)];
    const process = pid === undefined ? undefined : await identifyProcess(pid);
    if (process === undefined) throw new AgentError('ETCD_UNREACHABLE', `${this.title} does not run`);
    if (address === undefined) throw new AgentError('ETCD_UNREACHABLE', `${this.title} has no address`);
    this.#seen = { process, address };
    return address;
  };

  async #call<T>(
    action: `${'GET' | 'POST'} ${string}`,
    read: (body: IncomingMessage) => Promise<T>,
    signal: AbortSignal,
    timeoutMs = TIMEOUT_MS,
  ): Promise<T | undefined> {
    const { engine, name, socket: socketPath = SOCKETS[engine] } = this.#settings;
    const [method, rest = ''] = action.split(' ');
    const options = {
      socketPath,
      method,
      path: rest.startsWith('/') ? rest : `/containers/${name}/${rest}`,
      agent: false,
      signal: orTimeout(signal, timeoutMs),
    };
    try {
      const response = await new Promise<IncomingMessage>((resolve, reject) => {
        request(options, resolve).on('error', reject).end();
      });
      const { statusCode = 500 } = response;
      if (statusCode < 400) return await read(response);
      const refusal = (await text(response)).trim().slice(0, 1000);
      // A start gets 404 also for a network that is gone.
      if (statusCode === 404 && rest !== 'start') return undefined;
      throw new Error(refusal);
    } catch (cause) {
      signal.throwIfAborted();
      const advice = adviceFor(messageOf(cause), engine);
      throw new AgentError(
        'SUPERVISOR_FAILED',
        `${engine} at ${socketPath}, about ${this.title}: ${messageOf(cause)}. ${advice}`,
        { cause },
      );
    }
  }
}

function adviceFor(failure: string, engine: string): string {
  return /network \S+ not found/.test(failure)
    ? 'Create the container again, for example with `compose up --no-start --force-recreate`'
    : `See \`systemctl status ${engine}.socket ${engine}.service\``;
}
