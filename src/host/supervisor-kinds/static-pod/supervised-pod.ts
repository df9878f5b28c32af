import { randomUUID } from 'node:crypto';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { withClusterState, withStartAnnotation } from '../../config/of-etcd/pod-manifest-edit.ts';
import { sendSignal } from '../../procfs/process-identity.ts';
import { ManifestFile } from '../../supervisor/parked-manifest.ts';
import type { SupervisorContext } from '../../supervisor/supervisor.ts';
import type { Kubelet } from './kubelet.ts';
import { nameOfPod, type PodName } from './pod-names.ts';
import { processesOfPods, type PodProcess } from './pod-processes.ts';

export type ClusterState = 'new' | 'existing';

export const POLL_MS = 100;
const KILL_TIMEOUT_MS = 30_000;
/** A start that the kubelet began before the manifest was parked shows within this time. */
const BEGIN_MS = 1500;
/** A kubelet needs 1 to 3 s to drop a pod whose processes have ended. */
const DROP_MS = 15_000;
const DROP_AFTER_EXIT_MS = 4000;
/** The kubelet reads the manifests at most this long before its start shows. */
const KUBELET_START_MS = 3000;

/** One static pod that the agent stops and starts: its manifest and its processes. */
export class SupervisedPod {
  readonly file: ManifestFile;
  readonly #kubelet: Kubelet;
  readonly #context: SupervisorContext;
  readonly #graceMs: number;

  /** @param graceMs - The time between SIGTERM and SIGKILL. */
  constructor(
    { manifest, graceMs }: { readonly manifest: string; readonly graceMs: number },
    kubelet: Kubelet,
    context: SupervisorContext,
  ) {
    this.file = new ManifestFile(manifest, context.log);
    this.#kubelet = kubelet;
    this.#context = context;
    this.#graceMs = graceMs;
  }

  async name(): Promise<PodName> {
    return await nameOfPod(this.file.path);
  }

  async processes(known?: PodName): Promise<PodProcess[]> {
    const name = known ?? (await this.name());
    return await processesOfPods(await this.#kubelet.uidsOf(name), name.container);
  }

  /**
   * Ends the processes of a parked pod. The kubelet may be down, or wait 30 s for them.
   *
   * @returns Whether there were any.
   * @throws {AgentError} `SUPERVISOR_FAILED` if a process survives SIGKILL.
   */
  async endProcesses(signal: AbortSignal, known?: PodName): Promise<boolean> {
    const { clock } = this.#context;
    const name = known ?? (await this.name());
    const killAtMs = clock.now() + this.#graceMs;
    let hadProcess = false;
    for (;;) {
      const pids = (await this.processes(name)).map(({ pid }) => pid);
      if (pids.length === 0) return hadProcess;
      if (clock.now() >= killAtMs + KILL_TIMEOUT_MS)
        throw new AgentError(
          'SUPERVISOR_FAILED',
          `process ${pids.join(', ')} of ${this.file.path} does not end after SIGKILL`,
        );
      hadProcess = true;
      // Each look repeats SIGTERM: the first process of a container misses it until it has a handler.
      for (const pid of pids) sendSignal(pid, clock.now() >= killAtMs ? 'SIGKILL' : 'SIGTERM');
      await clock.sleep(POLL_MS, signal);
    }
  }

  /**
   * Resolves when a parked pod has no process, and the kubelet will start none. A manifest that returns
   * earlier would wait 10 to 15 s for its predecessor.
   *
   * @returns False if the kubelet keeps the pod. One that has never reached an API server does so for ever.
   * @throws {AgentError} As `endProcesses`.
   */
  async waitUntilDropped(signal: AbortSignal): Promise<boolean> {
    const { clock } = this.#context;
    const name = await this.name();
    const parkedAtMs = Math.min((await this.file.parkedAtMs()) ?? 0, clock.now());
    let endedAtMs = clock.now();
    for (;;) {
      if (await this.endProcesses(signal, name)) endedAtMs = clock.now();
      if (clock.now() >= parkedAtMs + BEGIN_MS) {
        if (!(await this.#isKeptByKubelet(name, parkedAtMs, signal))) return true;
        if (clock.now() >= Math.max(parkedAtMs + DROP_MS, endedAtMs + DROP_AFTER_EXIT_MS)) return false;
      }
      await clock.sleep(POLL_MS, signal);
    }
  }

  /**
   * Puts the manifest back as a new pod.
   *
   * @param state - For the manifest of etcd.
   */
  async putBack(state?: ClusterState): Promise<void> {
    const { container } = await this.name();
    await this.file.putBack((text) => {
      try {
        return edited(text, container, state);
      } catch (error) {
        // `check` reports this. A manifest must return in any case.
        this.#context.log.warn(
          { manifest: this.file.path, reason: messageOf(error) },
          'the manifest returns unchanged',
        );
        return text;
      }
    });
  }

  /** @throws {AgentError} `SUPERVISOR_FAILED` or `SUPERVISOR_FORBIDDEN` if `putBack` would not work. */
  async requireChangeable(state?: ClusterState): Promise<void> {
    const { path } = this.file;
    try {
      await this.file.tryWriting();
    } catch (cause) {
      const message = `the agent cannot move ${path}: ${messageOf(cause)}. It must run as root, and \`lifeboat init\` lets its unit write there`;
      throw new AgentError('SUPERVISOR_FORBIDDEN', message, { cause });
    }
    const text = await this.file.read();
    try {
      if (text !== undefined) edited(text, (await this.name()).container, state);
    } catch (cause) {
      throw new AgentError(
        'SUPERVISOR_FAILED',
        `the agent cannot change ${path}: ${messageOf(cause)}. Correct this file`,
        { cause },
      );
    }
  }

  /** A kubelet that is down, or that started after the move, has not read the manifest. */
  async #isKeptByKubelet(name: PodName, parkedAtMs: number, signal: AbortSignal): Promise<boolean> {
    if ((await this.#kubelet.uidsOf(name)).length === 0) return false;
    if ((await this.#kubelet.startedAtMs()) > parkedAtMs + KUBELET_START_MS) return false;
    return (await this.#kubelet.findProblem(signal)) === undefined;
  }
}

function edited(text: string, container: string, state: ClusterState | undefined): string {
  return withStartAnnotation(
    state === undefined ? text : withClusterState(text, container, state),
    randomUUID(),
  );
}
