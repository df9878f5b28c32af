import type { RemoteFile } from '../../../src/backup/stores/remote/remote-store.ts';
import type { RemoteCalls } from '../../../src/backup/stores/thread/remote-calls.ts';
import { collect } from '../../../src/base/tasks/batches.ts';

export async function filesIn(store: RemoteCalls, prefix = ''): Promise<RemoteFile[]> {
  return await store.inSession(new AbortController().signal, (session) => collect(session.scan(prefix)));
}
