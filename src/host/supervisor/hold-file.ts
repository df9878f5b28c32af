import { dirname } from 'node:path';
import { removeDurably, syncDirectory, writeTextDurably } from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { keepIfUnusable, readStateFile } from '../../base/files/state-file.ts';
import { holdRecord, type HoldRecord } from '../../formats/host/supervisor-records.ts';

/** The owner of a hold whose file cannot be understood. */
export const UNKNOWN_OPERATION = 'unknown';

/** The reason why a member is kept stopped outside of operations. */
export interface Fence {
  /** The operation whose cluster superseded the cluster of this member, or the current rejoin. */
  readonly by: string;
  /** ISO 8601, UTC. */
  readonly since: string;
  /**
   * The agent stopped a running etcd for this fence. It starts etcd again when the fence is no
   * longer needed.
   */
  readonly stopped?: boolean;
}

/**
 * The file that blocks every start of etcd while it exists. Service managers check only whether the
 * file exists. The agent and operators read its content.
 *
 * The file contains the hold of an operation, a fence, or both. Each is removed separately, and the
 * file disappears with the last of them. The file also remains while the agent itself starts etcd.
 * Otherwise a power cut in that moment would leave the host without a hold.
 */
export class HoldFile {
  readonly path: string;

  constructor(path: string) {
    this.path = path;
  }

  /**
   * Returns the operation that holds etcd, or `unknown` for a file that the agent did not write.
   * Ignores a fence.
   */
  async heldBy(): Promise<string | undefined> {
    return (await this.#content())?.operation;
  }

  async fencedBy(): Promise<Fence | undefined> {
    return (await this.#content())?.fence;
  }

  /** Returns the operation that blocks the start of etcd, by a hold or by a fence. */
  async owner(): Promise<string | undefined> {
    const content = await this.#content();
    return content?.operation ?? content?.fence?.by;
  }

  async place(operation: string, since: string): Promise<void> {
    const fence = await this.fencedBy();
    await this.#write({ operation, since, ...(fence === undefined ? {} : { fence }) });
  }

  async remove(): Promise<void> {
    const fence = await this.fencedBy();
    await this.#write(fence === undefined ? {} : { fence });
  }

  async fence(fence: Fence): Promise<void> {
    await this.#write({ ...(await this.#content()), fence });
  }

  async liftFence(): Promise<void> {
    const content = (await this.#content()) ?? {};
    if (content.fence === undefined) return;
    const { operation, since } = content;
    await this.#write({
      ...(operation === undefined ? {} : { operation }),
      ...(since === undefined ? {} : { since }),
    });
  }

  /** Makes the last change durable, in case the agent crashed before it did so. */
  async sync(): Promise<void> {
    await ifPresent(syncDirectory(dirname(this.path)));
  }

  /** Any other content, for example an empty file that an operator created, is a hold by `unknown`. */
  async #content(): Promise<HoldRecord | undefined> {
    const found = await readStateFile(this.path, holdRecord);
    if (found.state === 'absent') return undefined;
    return found.state === 'read' ? found.value : { operation: UNKNOWN_OPERATION };
  }

  /** Removes the file when neither a hold nor a fence remains. */
  async #write(content: HoldRecord): Promise<void> {
    await keepIfUnusable(this.path, holdRecord);
    if (content.operation === undefined && content.fence === undefined) await removeDurably(this.path);
    else await writeTextDurably(this.path, `${JSON.stringify({ version: 1, ...content })}\n`);
  }
}
