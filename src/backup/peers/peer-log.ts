import { AgentError } from '../../base/errors/agent-error.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { LogSource } from '../pieces/log-source.ts';

const LIST_TIMEOUT_MS = 10_000;
const PART_TIMEOUT_MS = 30_000;
// These limit the parts of a list and of a piece, so that a peer cannot send for ever.
const MAX_LIST_PARTS = 200;
const MAX_PIECE_PARTS = 8192;

/** Returns the pieces on the host of another agent. Its calls fail with the errors of the mesh. */
export function peerLog(call: CallAgent, peer: string): LogSource {
  return {
    name: peer,
    list: ({ sinceMs }, signal) =>
      listInParts(peer, async (offset) => {
        const since = sinceMs === undefined ? {} : { sinceMs: Math.max(0, Math.floor(sinceMs)) };
        const options = { timeoutMs: LIST_TIMEOUT_MS, signal };
        const { pieces, isLast } = await call(peer, 'log.pieces', { ...since, offset }, options);
        return { items: pieces, isLast };
      }),
    async *read({ name, clusterId, firstIndex, lastIndex, sizeBytes }, signal) {
      const piece = { name, clusterId, firstIndex, lastIndex, sizeBytes };
      const options = { timeoutMs: PART_TIMEOUT_MS, signal };
      for (let count = 0, offset = 0; count < MAX_PIECE_PARTS; count += 1) {
        const { content, isLast } = await call(peer, 'log.read', { piece, offset }, options);
        const bytes = Buffer.from(content, 'base64');
        offset += bytes.length;
        yield bytes;
        if (isLast) return;
      }
      throw new AgentError('FRAME_INVALID', `the file ${name} from ${peer} does not end`);
    },
  };
}

async function listInParts<T>(
  peer: string,
  ask: (offset: number) => Promise<{ readonly items: readonly T[]; readonly isLast: boolean }>,
): Promise<T[]> {
  const all: T[] = [];
  for (let count = 0; count < MAX_LIST_PARTS; count += 1) {
    const { items, isLast } = await ask(all.length);
    all.push(...items);
    if (isLast) return all;
  }
  throw new AgentError('FRAME_INVALID', `the list from ${peer} does not end`);
}
