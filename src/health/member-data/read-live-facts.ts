import type { Verifier } from '../../backup/catalog/verifier.ts';
import { readMetaPages, sameMeta } from '../../etcd/bbolt/meta-pages.ts';
import type { KeyspaceFacts } from '../../etcd/mvcc/keyspace-facts.ts';

type Reader = Pick<Verifier, 'readFactsAndMembers'>;

interface LastRead {
  readonly path: string;
  readonly meta: Awaited<ReturnType<typeof readMetaPages>>;
  readonly facts: KeyspaceFacts;
}

const lastReads = new WeakMap<Reader, LastRead>();

/**
 * Reads the facts from the database of a running member. A read starts a thread, so the result is used again until etcd
 * commits a transaction.
 *
 * @throws {AgentError} The errors of `readMetaPages` and `Verifier.readFactsAndMembers`.
 */
export async function readLiveFacts(
  path: string,
  reader: Reader,
  signal: AbortSignal,
): Promise<KeyspaceFacts> {
  const meta = await readMetaPages(path);
  const last = lastReads.get(reader);
  if (last?.path === path && sameMeta(last.meta, meta)) return last.facts;
  const { facts } = await reader.readFactsAndMembers(path, signal);
  lastReads.set(reader, { path, meta, facts });
  return facts;
}
