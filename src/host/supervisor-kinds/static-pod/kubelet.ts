import { lstat } from 'node:fs/promises';
import { join } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { namesIn, pathExists } from '../../../base/files/directories.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { runCheckedCommand } from '../../../base/processes/run-command.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { lookAtUrl } from './http-look.ts';
import { isLogDirectoryOf, isStaticUid, uidOfLogDirectory, type PodName } from './pod-names.ts';

export interface KubeletOptions {
  readonly kubeletHealthUrl: string;
  readonly kubeletUnit: string;
  /** Its `--root-dir`. */
  readonly kubeletDir: string;
  readonly podLogDir: string;
}

const RESTART_TIMEOUT_MS = 60_000;

/** The kubelet of this host, as its files and its health endpoint show it. */
export class Kubelet {
  readonly #options: KubeletOptions;

  constructor(options: KubeletOptions) {
    this.#options = options;
  }

  /** The command that shows why a pod does not start. */
  get logCommand(): string {
    return `journalctl -u ${shellWord(this.#options.kubeletUnit)} -n 50`;
  }

  /** Returns why the kubelet cannot start a pod now, and what to do. `undefined` if it is healthy. */
  async findProblem(signal: AbortSignal): Promise<string | undefined> {
    const { kubeletHealthUrl: url, kubeletUnit } = this.#options;
    try {
      const { status } = await lookAtUrl(url, {}, signal);
      return status === 200
        ? undefined
        : `the kubelet is not healthy: ${url} has status ${status}. See \`${this.logCommand}\``;
    } catch (error) {
      signal.throwIfAborted();
      return `the kubelet does not answer at ${url} (${messageOf(error)}). Run \`systemctl start ${shellWord(kubeletUnit)}\`, or correct supervisor.kubeletHealthUrl`;
    }
  }

  /** @throws {AgentError} `SUPERVISOR_FAILED` if the agent would not see the pods of the kubelet. */
  async requireDirectory(): Promise<void> {
    const pods = join(this.#options.kubeletDir, 'pods');
    if (await pathExists(pods)) return;
    throw new AgentError(
      'SUPERVISOR_FAILED',
      `${pods} does not exist. Set supervisor.kubeletDir to the kubelet's --root-dir`,
    );
  }

  /**
   * Returns the UIDs of the versions of a pod that have had a container. The kubelet removes the
   * directory of a version when it has finished with it.
   */
  async uidsOf(pod: PodName): Promise<string[]> {
    const pods = join(this.#options.kubeletDir, 'pods');
    const logs = await namesIn(this.#options.podLogDir);
    const uids: string[] = [];
    for (const uid of (await namesIn(pods)).filter(isStaticUid)) {
      const log = logs.find((name) => uidOfLogDirectory(name) === uid);
      // The directory of the logs comes before the first container, but an operator can remove it.
      const isOwn =
        log === undefined
          ? await pathExists(join(pods, uid, 'containers', pod.container))
          : isLogDirectoryOf(pod, log);
      if (isOwn) uids.push(uid);
    }
    return uids;
  }

  /** Returns the time of the kubelet's last start, at which it creates this socket. 0 if that is unknown. */
  async startedAtMs(): Promise<number> {
    const socket = join(this.#options.kubeletDir, 'pod-resources', 'kubelet.sock');
    return (await ifPresent(lstat(socket)))?.mtimeMs ?? 0;
  }

  /** Containers continue. A stopped kubelet stays stopped. @throws {AgentError} The errors of `runCheckedCommand`. */
  async restart(signal: AbortSignal): Promise<void> {
    await runCheckedCommand('systemctl', ['try-restart', '--', this.#options.kubeletUnit], {
      signal,
      timeoutMs: RESTART_TIMEOUT_MS,
    });
  }
}
