import type { PointContext } from '../../backup/points/point-context.ts';
import type { RepeatedJob } from '../../base/tasks/repeat.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { sourcesOf } from '../parts/planner.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

/** After a restore that took the database of this host's member, compares it with a replay. */
export function proveRestores(parts: AgentParts, points: PointContext): RepeatedJob {
  const { operations, proofs } = parts;
  const prove = (signal: AbortSignal): Promise<void> =>
    proofs.proveNext({ ...sourcesOf(parts), points, identities: [], without: [], signal });
  return {
    what: 'prove the restored data',
    everyMs: 2000,
    retry: { firstMs: 5000, longestMs: 60_000 },
    givesWay: true,
    step: async (signal) => {
      if (await proofs.isDue()) await unlessRestoring(operations, prove, signal);
    },
  };
}
