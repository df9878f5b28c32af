import { join } from 'node:path';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import { joinRecord, type JoinRecord } from '../../formats/membership.ts';

/**
 * The progress of a rejoin on this host, in `<stateDir>/join.json`. Each step replaces the whole
 * file.
 */
export class JoinStore {
  readonly #path: string;
  #record: JoinRecord | undefined;

  private constructor(path: string, record: JoinRecord | undefined) {
    this.#path = path;
    this.#record = record;
  }

  /** @throws {AgentError} `STATE_DAMAGED` if the file exists but cannot be read. */
  static async open(stateDir: string): Promise<JoinStore> {
    const path = join(stateDir, 'join.json');
    const text = await readTextIfPresent(path);
    if (text === undefined) return new JoinStore(path, undefined);
    try {
      return new JoinStore(path, joinRecord.parse(JSON.parse(text)));
    } catch (cause) {
      throw new AgentError('STATE_DAMAGED', `${path}: ${messageOf(cause)}`, { cause });
    }
  }

  /** The rejoin that has not ended, if any. */
  get unfinished(): JoinRecord | undefined {
    return this.#record?.endedAt === undefined ? this.#record : undefined;
  }

  get wasBegun(): boolean {
    return this.#record !== undefined;
  }

  async save(record: JoinRecord): Promise<void> {
    await writeTextDurably(this.#path, `${JSON.stringify(record, undefined, 2)}\n`);
    this.#record = record;
  }
}
