import { join } from 'node:path';
import { readTextIfPresent, removeDurably, writeTextDurably } from '../../../base/files/durable-file.ts';
import { readStateFile } from '../../../base/files/state-file.ts';
import { processRecord } from '../../../formats/host/supervisor-records.ts';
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
    const found = await readStateFile(this.#processPath, processRecord);
    return found.state === 'read' ? found.value : undefined;
  }

  async keepProcess({ pid, startTicks, bootId, command }: RecordedProcess): Promise<void> {
    const text = JSON.stringify({ version: 1, pid, startTicks, bootId, command });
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
    await writeTextDurably(this.#stoppedPath, `${JSON.stringify({ version: 1, since })}\n`);
  }

  async unmarkStopped(): Promise<void> {
    await removeDurably(this.#stoppedPath);
  }
}
