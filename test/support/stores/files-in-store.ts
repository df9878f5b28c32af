import type { RemoteCalls } from '../../../src/backup/stores/remote-calls.ts';
import type { RemoteFile } from '../../../src/backup/stores/remote-store.ts';
import { collect } from '../../../src/base/batches.ts';

export async function filesIn(store: RemoteCalls, prefix = ''): Promise<RemoteFile[]> {
  return await store.inSession(new AbortController().signal, (session) => collect(session.scan(prefix)));
}
