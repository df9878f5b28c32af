import { parseAuditEvent, type AuditRecord } from '../../formats/host/audit-record.ts';
import { hookName, operationEnd, type HookName, type OperationEnd } from '../../formats/recovery/journal.ts';

/** Totals from the audit log of a host. They survive restarts of the agent. */
export interface AuditCounts {
  /** Number of restores on this host, by outcome. */
  readonly restores: Readonly<Record<OperationEnd, number>>;
  readonly hooks: Readonly<Record<HookName, Readonly<Record<'done' | 'failed', number>>>>;
}

export class AuditTally implements AuditCounts {
  readonly restores = Object.fromEntries(operationEnd.options.map((end) => [end, 0])) as Record<
    OperationEnd,
    number
  >;
  readonly hooks = Object.fromEntries(
    hookName.options.map((hook) => [hook, { done: 0, failed: 0 }]),
  ) as Record<HookName, Record<'done' | 'failed', number>>;

  /** Ignores events that this release does not know. */
  add({ event }: Pick<AuditRecord, 'event'>): void {
    const known = parseAuditEvent(event);
    if (known === undefined) return;
    if (known.event === 'operation-ended') this.restores[known.outcome] += 1;
    else if (known.event === 'hook-ended') this.hooks[known.hook][known.outcome] += 1;
  }
}
