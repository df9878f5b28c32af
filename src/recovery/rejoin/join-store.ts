import { join } from 'node:path';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { requireStateFile, startWithout } from '../../base/files/state-file.ts';
import { joinRecord, type JoinRecord } from '../../formats/recovery/membership.ts';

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

  /** @throws {AgentError} `STATE_DAMAGED` as `requireStateFile`. */
  static async open(stateDir: string): Promise<JoinStore> {
    const path = join(stateDir, 'join.json');
    const wayOut = `${startWithout(path)}. It does not continue an unfinished rejoin, and \`lifeboat status\` shows whether etcd runs`;
    return new JoinStore(path, await requireStateFile(path, joinRecord, wayOut));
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
