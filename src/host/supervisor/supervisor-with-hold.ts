import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { HoldFile, Fence } from './hold-file.ts';
import type { SupervisorContext } from './supervisor.ts';

/**
 * The hold and the fence, which are the same under every supervisor: entries of the hold file.
 * A subclass makes its service manager respect that file.
 */
export abstract class SupervisorWithHold {
  protected readonly context: SupervisorContext;
  protected readonly holdFile: HoldFile;
  protected readonly queue: Pick<OneAtATime, 'run' | 'idle'> = new OneAtATime();

  constructor(context: SupervisorContext, holdFile: HoldFile) {
    this.context = context;
    this.holdFile = holdFile;
  }

  /**
   * Runs before a hold or a fence is written. Throws when etcd could start despite the hold file.
   */
  protected requireHoldRespected?(signal: AbortSignal): Promise<void>;

  /**
   * Runs after the hold file was written. The hold or the fence is removed again when this throws.
   */
  protected blockStarts?(owner: string, signal: AbortSignal): Promise<void>;

  /** Runs before the hold file is removed. */
  protected unblockStarts?(signal: AbortSignal): Promise<void>;

  async hold(operation: string, signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.requireHoldRespected?.(signal);
      if ((await this.holdFile.heldBy()) === operation) return;
      const ownerBefore = await this.holdFile.owner();
      await this.holdFile.place(operation, new Date(this.context.clock.now()).toISOString());
      try {
        await this.blockStarts?.(operation, signal);
      } catch (error) {
        if (ownerBefore === undefined) await this.holdFile.remove();
        throw error;
      }
    });
  }

  async release(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      const isOnlyHeld = (await this.heldBy()) !== undefined && (await this.fencedBy()) === undefined;
      if (isOnlyHeld) await this.unblockStarts?.(signal);
      await this.holdFile.remove();
    });
  }

  async heldBy(): Promise<string | undefined> {
    return await this.holdFile.heldBy();
  }

  async fence(fence: Fence, signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      await this.requireHoldRespected?.(signal);
      const ownerBefore = await this.holdFile.owner();
      await this.holdFile.fence(fence);
      if (ownerBefore !== undefined) return;
      try {
        await this.blockStarts?.(fence.by, signal);
      } catch (error) {
        await this.holdFile.liftFence();
        throw error;
      }
    });
  }

  async liftFence(signal: AbortSignal): Promise<void> {
    await this.queue.run(async () => {
      const isOnlyFenced = (await this.fencedBy()) !== undefined && (await this.heldBy()) === undefined;
      if (isOnlyFenced) await this.unblockStarts?.(signal);
      await this.holdFile.liftFence();
    });
  }

  async fencedBy(): Promise<Fence | undefined> {
    return await this.holdFile.fencedBy();
  }

  /** Waits for the current call. */
  async close(): Promise<void> {
    await this.queue.idle();
  }
}
