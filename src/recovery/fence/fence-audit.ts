import { parseAuditEvent, type AuditEvent } from '../../formats/audit-record.ts';
import type { MemberIdentity } from '../../formats/generation.ts';
import type { AuditLog } from '../../host/audit/audit-log.ts';
import type { Fence } from '../../host/supervisor/hold-file.ts';

type MemberEvent = Extract<AuditEvent, { event: 'member' }>;
export type FenceNote = Pick<MemberEvent, 'action' | 'stage' | 'reason'>;

/**
 * Writes fence events to the audit log. The controller reports its state every few seconds. Only
 * changes are written, also across restarts of the agent.
 */
export class FenceAudit {
  readonly #log: Pick<AuditLog, 'append' | 'find'>;
  #last: MemberEvent | undefined;
  #hasReadLastEvent = false;

  constructor(log: Pick<AuditLog, 'append' | 'find'>) {
    this.#log = log;
  }

  async record(note: FenceNote, { by, since }: Fence, identity: MemberIdentity | undefined): Promise<void> {
    await this.#readLastEvent();
    const { clusterId, memberId } = identity ?? {};
    const event: MemberEvent = {
      event: 'member',
      ...note,
      ...(note.reason === undefined ? {} : { reason: note.reason.slice(0, 8192) }),
      operation: by.slice(0, 64),
      since,
      ...(memberId === undefined ? {} : { memberId }),
      ...(clusterId === undefined ? {} : { clusterId }),
    };
    if (!isNew(event, this.#last)) return;
    this.#last = event;
    await this.#log.append(event);
  }

  /** Records that no fence exists. Completes an `unfence` event that a crash interrupted. */
  async recordNoFence(): Promise<void> {
    await this.#readLastEvent();
    const last = this.#last;
    this.#last = undefined;
    if (last?.action !== 'unfence' || last.stage === 'done') return;
    const { reason: _, ...begun } = last;
    await this.#log.append({ ...begun, stage: 'done' });
  }

  async #readLastEvent(): Promise<void> {
    if (this.#hasReadLastEvent) return;
    const recorded = await this.#log.find(({ event }) => event === 'member');
    const parsed = parseAuditEvent(recorded.at(-1));
    if (parsed?.event === 'member') this.#last = parsed;
    this.#hasReadLastEvent = true;
  }
}

/**
 * Whether an event differs from the last one. Ignores the reason, because it can name another
 * process on each attempt.
 */
function isNew(event: MemberEvent, last: MemberEvent | undefined): boolean {
  if (last?.action !== event.action || last.operation !== event.operation) return true;
  return event.stage !== 'begun' && event.stage !== last.stage;
}
