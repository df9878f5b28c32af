import type { MemberDispute } from '../../formats/cluster/member-agreement.ts';
import { spoilsEntries } from '../../formats/snapshot/member-dispute.ts';
import type { LogBlock } from './log-block.ts';
import type { Piece } from './log-source.ts';

// A disputed member has the right entries, but its agent noted wrong revisions beside them. Pure.

/**
 * Marks the pieces that can have such revisions, and gives them a bound that holds for all members.
 * They come last, so that a replay prefers pieces whose checkpoints it can use.
 *
 * @param agents - Any other source is the store, which has pieces of all hosts.
 */
export function markDisputed(
  pieces: readonly Piece[],
  all: readonly MemberDispute[],
  agents: readonly string[],
): Piece[] {
  const marked = pieces.map((piece): Piece => {
    const { source, clusterId, lastIndex, firstMs } = piece;
    const disputes = all.filter(
      (each) =>
        each.clusterId === clusterId &&
        (each.agent === source.name || !agents.includes(source.name)) &&
        spoilsEntries(each, { lastIndex, fromMs: firstMs }),
    );
    if (disputes.length === 0) return piece;
    const bounds = disputes.map((each) => each.revisionAtMost + Math.max(0, lastIndex - each.index));
    return { ...piece, disputes, revisionAtMost: Math.min(...bounds) };
  });
  return marked.sort((a, b) => Number(a.disputes !== undefined) - Number(b.disputes !== undefined));
}

/** @param agent - The agent that followed the log. */
export function withoutDisputedRevisions(block: LogBlock, agent: string, { disputes }: Piece): LogBlock {
  const { lastIndex, afterMs: fromMs, note } = block;
  if (!disputes?.some((each) => each.agent === agent && spoilsEntries(each, { lastIndex, fromMs })))
    return block;
  return { ...block, revisionAtMost: undefined, note: note && { ...note, checkpoints: [] } };
}
