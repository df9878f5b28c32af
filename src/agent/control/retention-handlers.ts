import type { KeepDecision } from '../../backup/catalog/retention/keep-rules.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type PrunedSnapshot = ControlResult<'snapshot.prune'>['snapshots'][number];

/** Handles `lifeboat snapshot prune`, `pin` and `unpin`. */
export function retentionHandlers({
  audit,
  catalog,
  log,
}: Pick<AgentParts, 'audit' | 'catalog' | 'log'>): Pick<ControlHandlers, 'snapshot.prune' | 'snapshot.pin'> {
  return {
    'snapshot.prune': async ({ dryRun, requestedBy }) => {
      const decisions = await catalog.decideRetention();
      const removed = new Set(dryRun ? [] : await catalog.removeExpired());
      for (const { manifest } of decisions.filter((decision) => removed.has(decision.manifest.id))) {
        const { id, sha256, sizeBytes } = manifest;
        await audit.append({
          event: 'snapshot-deleted',
          snapshot: id,
          sha256,
          sizeBytes,
          force: false,
          requestedBy,
        });
      }
      if (removed.size > 0) log.info({ removed: [...removed] }, 'removed old snapshots on request');
      return { snapshots: decisions.map((decision) => prunedOf(decision, removed)) };
    },
    'snapshot.pin': async ({ id, reason, requestedBy }) => {
      const { pin } = await catalog.pin(id, reason);
      await audit.append({
        event: 'snapshot-pin',
        snapshot: id,
        requestedBy,
        ...(reason === undefined ? {} : { reason }),
      });
      return { id, ...(pin === undefined ? {} : { pin }) };
    },
  };
}

function prunedOf({ manifest, isKept, reasons }: KeepDecision, removed: ReadonlySet<string>): PrunedSnapshot {
  const { id, takenAt, kind, method, grade, revision, sizeBytes } = manifest;
  const fate = isKept ? 'kept' : removed.has(id) ? 'removed' : 'removable';
  return { id, takenAt, kind, method, grade, revision, sizeBytes, fate, reasons: [...reasons] };
}
