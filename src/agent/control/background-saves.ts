import type { SkippedResult, TakenResult } from '../../backup/take/take-snapshot.ts';
import { asAgentError } from '../../base/errors/agent-error.ts';
import type { SaveResult } from '../../formats/snapshot/snapshot-results.ts';
import type { ControlContext } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { trackSnapshot } from '../parts/track-snapshot.ts';
import { saveResult } from './snapshot-handlers.ts';

type Parts = Pick<AgentParts, 'backup' | 'catalog' | 'underWay' | 'activity' | 'tally' | 'log'>;

/** Verifies snapshots after their command has ended, and after a restart of the agent. */
export class BackgroundSaves {
  readonly #parts: Parts;
  readonly #stop = new AbortController();
  #running: Promise<unknown> = Promise.resolve();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /**
   * Resolves when the copy is durable, or with the complete result if nothing was copied. Afterwards,
   * only `close` cancels the verification.
   *
   * @throws {AgentError} The errors of `Backup.save` up to then. Later errors are logged.
   */
  async start(skipUnchanged: boolean, client: ControlContext): Promise<SaveResult> {
    const { backup } = this.#parts;
    const command = new AbortController();
    const cancel = (): void => {
      command.abort(client.signal.reason);
    };
    client.signal.addEventListener('abort', cancel, { once: true });
    const signal = AbortSignal.any([command.signal, this.#stop.signal]);
    try {
      return await new Promise<SaveResult>((resolve, reject) => {
        const saving = trackSnapshot(this.#parts, client.onProgress, (report) =>
          backup.save(
            {
              trigger: 'manual',
              skipUnchanged,
              onDurable: (copied) => {
                this.#continue(saving);
                resolve({ copied, removed: [] });
              },
            },
            signal,
            report,
          ),
        );
        saving.then((taken) => {
          resolve(saveResult(this.#parts, taken));
        }, reject);
      });
    } finally {
      client.signal.removeEventListener('abort', cancel);
    }
  }

  /** Finishes the snapshots that a restart of the agent interrupted. */
  resume(): void {
    const { backup } = this.#parts;
    const finishing = trackSnapshot(this.#parts, ignore, (report) =>
      backup.finish(this.#stop.signal, report),
    );
    this.#continue(finishing);
  }

  /** Cancels the verifications. The next start of the agent continues them. */
  async close(): Promise<void> {
    this.#stop.abort();
    await this.#running;
  }

  #continue(saving: Promise<readonly TakenResult[] | TakenResult | SkippedResult>): void {
    this.#running = saving.then(
      (taken) => {
        for (const each of [taken].flat()) this.#report(each);
      },
      (thrown: unknown) => {
        const { code, message } = asAgentError(thrown);
        if (!this.#stop.signal.aborted)
          this.#parts.log.error(
            { code, problem: message },
            'a snapshot was copied, but could not be verified',
          );
      },
    );
  }

  #report(taken: TakenResult | SkippedResult): void {
    if ('skipped' in taken) return;
    const { manifest, postSnapshot } = taken;
    this.#parts.log.info({ id: manifest.id, revision: manifest.revision }, 'snapshot verified');
    if (postSnapshot?.ok !== false) return;
    const { code, message } = postSnapshot.error;
    this.#parts.log.error({ code, problem: message }, 'the command after the snapshot failed');
  }
}

function ignore(): void {
  // `lifeboat status` shows the progress.
}
