import { readFile, writeFile } from 'node:fs/promises';
import { connectEtcd } from '../../../src/etcd/client/client.ts';
import { databaseOf } from '../../../src/etcd/data-directory/paths.ts';

const KEY = 'consistent_index';

/**
 * Makes a stopped member skip all entries that its cluster has committed since its stop, as in
 * etcd's issue 13766: its database says that it has applied them. On etcd 3.4, it must have had a
 * write.
 *
 * @param endpoint - The running member that took the writes. It must need no login.
 */
export async function skipWrites({ dataDir }: { readonly dataDir: string }, endpoint: string): Promise<void> {
  const client = connectEtcd({ endpoint, requestTimeoutMs: 10_000 });
  const { raftIndex } = await client.status(new AbortController().signal).finally(() => {
    client.close();
  });
  const path = databaseOf(dataDir);
  const bytes = await readFile(path);
  if (!bytes.includes(KEY)) throw new Error(`${path} has no ${KEY}`);
  // The value follows its key. Free pages have former copies, whose change does no harm.
  for (let at = bytes.indexOf(KEY); at >= 0; at = bytes.indexOf(KEY, at + 1))
    bytes.writeBigUInt64BE(BigInt(raftIndex), at + KEY.length);
  await writeFile(path, bytes);
}
