import { join } from 'node:path';
import { readTextIfPresent, removeDurably, writeTextDurably } from '../../../base/files/durable-file.ts';
import type { ProcessIdentity } from '../../procfs/process-identity.ts';

/** An etcd that an agent started. */
export interface RecordedProcess extends ProcessIdentity {
  /** The command that started it. Missing in records of earlier releases. */
  readonly command?: readonly string[];
}

/**
 * Records for the next agent which etcd this agent started, and whether it was stopped. Two files
 * in `stateDir`.
 */
export class ProcessRecord {
  readonly #processPath: string;
  readonly #stoppedPath: string;

  constructor(stateDir: string) {
    this.#processPath = join(stateDir, 'etcd-process.json');
    this.#stoppedPath = join(stateDir, 'etcd-stopped');
  }

  /** Returns `undefined` also for an invalid file. The process is then found by its open files. */
  async process(): Promise<RecordedProcess | undefined> {
    const text = await readTextIfPresent(this.#processPath);
    return text === undefined ? undefined : processIn(text);
  }

  async keepProcess({ pid, startTicks, bootId, command }: RecordedProcess): Promise<void> {
    const text = JSON.stringify({ pid, startTicks, bootId, command });
    await writeTextDurably(this.#processPath, `${text}\n`);
  }

  async forgetProcess(): Promise<void> {
    await removeDurably(this.#processPath);
  }

  /** Reports whether etcd was stopped by a call of `stop`, and must not be restarted. */
  async isStoppedOnPurpose(): Promise<boolean> {
    return (await readTextIfPresent(this.#stoppedPath)) !== undefined;
  }

  async markStopped(since: string): Promise<void> {
    await writeTextDurably(this.#stoppedPath, `${JSON.stringify({ since })}\n`);
  }

  async unmarkStopped(): Promise<void> {
    await removeDurably(this.#stoppedPath);
  }
}

function processIn(text: string): RecordedProcess | undefined {
  try {
    const { pid, startTicks, bootId, command } = JSON.parse(text) as Partial<
      Record<keyof RecordedProcess, unknown>
    >;
    const isValid = Number.isInteger(pid) && Number.isInteger(startTicks) && typeof bootId === 'string';
    if (!isValid) return undefined;
    const identity = { pid: Number(pid), startTicks: Number(startTicks), bootId };
    return Array.isArray(command) ? { ...identity, command: command.map(String) } : identity;
  } catch {
    return undefined;
  }
}
