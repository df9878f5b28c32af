import type { Clock } from '../../base/time/clock.ts';
import type { PeerMethod } from '../../formats/methods/peer-methods.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';

/**
 * The calls that read data or change something. The calls of a restore are not here: the events of the operation record
 * them.
 */
const RECORDED = new Set<PeerMethod>([
  'host.changes',
  'log.read',
  'log.replay',
  'member.add',
  'member.copy',
  'member.point',
  'member.promote',
  'member.remove',
  'snapshot.files',
]);

const REPEAT_MS = 60_000;

interface Recorded {
  readonly atMs: number;
  /** The number of equal calls since that line. */
  repeats: number;
}

/**
 * Writes calls of peers to the audit log, with the authenticated name. A peer can call at any rate, so equal calls within a
 * minute get one line. The next line has their number.
 */
export class PeerCallAudit {
  readonly #audit: Pick<AuditLog, 'append'>;
  readonly #clock: Clock;
  readonly #last = new Map<string, Recorded>();

  constructor(audit: Pick<AuditLog, 'append'>, clock: Clock) {
    this.#audit = audit;
    this.#clock = clock;
  }

  async recordCall(peer: string, method: PeerMethod): Promise<void> {
    if (RECORDED.has(method)) await this.#record({ peer, call: method });
  }

  async recordDownload(peer: string, snapshot: string): Promise<void> {
    await this.#record({ peer, call: 'snapshot.download', snapshot });
  }

  async #record(event: {
    readonly peer: string;
    readonly call: string;
    readonly snapshot?: string;
  }): Promise<void> {
    const key = JSON.stringify(event);
    const last = this.#last.get(key);
    const atMs = this.#clock.now();
    if (last !== undefined && Math.abs(atMs - last.atMs) < REPEAT_MS) {
      last.repeats += 1;
      return;
    }
    this.#last.set(key, { atMs, repeats: 0 });
    const repeats = last?.repeats ?? 0;
    await this.#audit.append({ event: 'peer-call', ...event, ...(repeats === 0 ? {} : { repeats }) });
  }
}
