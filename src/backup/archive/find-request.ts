import type { Segment } from '../../etcd/wal/segments.ts';
import { WalCursor } from '../../etcd/wal/wal-cursor.ts';
import { indexOfLink, linkAfter } from '../pieces/log-block.ts';

/**
 * Whether a log has the request of one of these links. Reads only the segments between them.
 *
 * @throws {AgentError} The errors of `WalCursor`.
 */
export async function hasRequestOf(
  links: readonly string[],
  { walDir, segments }: { readonly walDir: string; readonly segments: readonly Segment[] },
  signal: AbortSignal,
): Promise<boolean> {
  const indices = links
    .flatMap((link) => indexOfLink(link) ?? [])
    .filter((index) => index >= (segments[0]?.firstIndex ?? Infinity));
  if (indices.length === 0) return false;
  const cursor = new WalCursor(walDir, segments, Math.min(...indices));
  const { entries } = cursor;
  for (let isAtEnd = false; !isAtEnd;) {
    isAtEnd = (await cursor.read(signal)) !== 'more';
    // A stopped member has not recorded that its last entries are committed.
    if (isAtEnd && entries.last !== undefined) entries.applied(entries.last);
    const read = entries.take();
    const wanted = read.filter(({ index }) => indices.includes(index));
    if (wanted.some((entry) => links.includes(linkAfter(undefined, [entry]) ?? ''))) return true;
    isAtEnd ||= (read.at(-1)?.index ?? 0) >= Math.max(...indices);
  }
  return false;
}
