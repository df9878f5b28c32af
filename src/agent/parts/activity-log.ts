import { join } from 'node:path';
import { messageOf } from '../../base/errors/agent-error.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { readOrSetAside } from '../../base/files/state-file.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import { activityRecord, type ActivityPeriod } from '../../formats/status/timeline.ts';
import { addSnapshot } from '../../health/assessment/overview/timeline.ts';

interface ActivityLogOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  readonly log: Log;
}

/** Counts the snapshots of this host by hour and day, in `<stateDir>/activity.json`. */
export class ActivityLog {
  readonly #path: string;
  readonly #options: ActivityLogOptions;
  readonly #writing = new OneAtATime();
  #periods: readonly ActivityPeriod[] = [];
  #written = this.#periods;

  private constructor(options: ActivityLogOptions) {
    this.#options = options;
    this.#path = join(options.stateDir, 'activity.json');
  }

  /** Renames a file that it cannot use, and starts with an empty one, because no decision depends on it. */
  static async open(options: ActivityLogOptions): Promise<ActivityLog> {
    const opened = new ActivityLog(options);
    const { value, problem } = await readOrSetAside(opened.#path, activityRecord);
    if (problem !== undefined)
      options.log.warn(
        { problem, path: opened.#path },
        'the record of snapshots cannot be used, and was renamed',
      );
    opened.#periods = value?.periods ?? [];
    opened.#written = opened.#periods;
    return opened;
  }

  get periods(): readonly ActivityPeriod[] {
    return this.#periods;
  }

  /** Never fails: a full disk must not turn a good snapshot into a failure. */
  async add(outcome: 'snapshots' | 'failed'): Promise<void> {
    this.#periods = addSnapshot(this.#periods, outcome, this.#options.clock.now());
    try {
      await this.writeIfBehind();
    } catch (error) {
      this.#options.log.warn({ problem: messageOf(error), path: this.#path }, 'cannot record a snapshot');
    }
  }

  async writeIfBehind(): Promise<void> {
    await this.#writing.run(async () => {
      const periods = this.#periods;
      if (periods === this.#written) return;
      await writeTextDurably(this.#path, `${JSON.stringify({ version: 1, periods })}\n`);
      this.#written = periods;
    });
  }
}
