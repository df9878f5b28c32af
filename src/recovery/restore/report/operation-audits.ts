import { parseAuditEvent } from '../../../formats/host/audit-record.ts';
import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import type { OperatorRequest } from '../../../formats/recovery/messages.ts';
import type { AuditLog } from '../../../host/audit/audit-log.ts';
import { auditKeyOf, OperationAudit, type DatedEvent } from './operation-audit.ts';

/** Higher than the number of journals that a host keeps. */
const MAX_OPERATIONS = 64;

/**
 * Writes the operations of this host to the audit log. The journals are the source: an event is
 * logged only after its journal entry is written.
 */
export class OperationAudits {
  readonly #log: Pick<AuditLog, 'append' | 'find'>;
  readonly #audits = new Map<string, OperationAudit>();

  constructor(log: Pick<AuditLog, 'append' | 'find'>) {
    this.#log = log;
  }

  /**
   * Adds events that are in the journals but not in the audit log, for example because of a crash.
   * Called once, when the agent starts.
   */
  async catchUp(journals: readonly (readonly JournalEntry[])[]): Promise<void> {
    const events = journals.flatMap((entries) => this.#eventsOf(entries));
    if (events.length === 0) return;
    const logged = await this.#loggedKeys();
    for (const { at, event } of events) {
      const key = auditKeyOf(event);
      const times = logged.get(key) ?? 0;
      if (times === 0) await this.#log.append(event, at);
      else logged.set(key, times - 1);
    }
  }

  /**
   * Logs new journal entries. Does not wait, because the queue of the audit log keeps the order.
   */
  #record(operation: string, entries: readonly JournalEntry[]): void {
    for (const { at, event } of this.#eventsOf(entries, operation)) {
      // The audit log reports its own write errors.
      this.#log.append(event, at).catch(() => undefined);
    }
  }

  /** Returns the function that logs new journal entries of an operation. */
  listener(operation: string): (entries: readonly JournalEntry[]) => void {
    return (entries) => {
      this.#record(operation, entries);
    };
  }

  /** Logs a request from the operator. The journal contains only its result. */
  recordRequest({ operation, kind, without, requestedBy }: OperatorRequest): void {
    const asked = { operation, kind, without: [...without], requestedBy };
    this.#log.append({ event: 'operation-requested', ...asked }).catch(() => undefined);
  }

  #eventsOf(entries: readonly JournalEntry[], operation?: string): DatedEvent[] {
    const first = entries[0];
    if (first?.type === 'opened') {
      const audit = new OperationAudit(first);
      const [oldest] = this.#audits.keys();
      // The oldest operation has ended, because a host takes part in one operation at a time.
      if (oldest !== undefined && this.#audits.size >= MAX_OPERATIONS) this.#audits.delete(oldest);
      this.#audits.set(first.plan.decided.operation, audit);
      return audit.add(entries);
    }
    return operation === undefined ? [] : (this.#audits.get(operation)?.add(entries) ?? []);
  }

  /** Returns the number of logged events for each key. */
  async #loggedKeys(): Promise<Map<string, number>> {
    const known = await this.#log.find(({ operation }) => this.#audits.has(String(operation)));
    const times = new Map<string, number>();
    for (const event of known) {
      const parsed = parseAuditEvent(event);
      if (parsed === undefined) continue;
      const key = auditKeyOf(parsed);
      times.set(key, (times.get(key) ?? 0) + 1);
    }
    return times;
  }
}
