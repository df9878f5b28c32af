import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { readClientPage } from './client-page.ts';

/** The metric is among the first 100 KiB. */
const PAGE = { path: '/metrics', maxBytes: 1024 * 1024 };

/**
 * Whether the member reports a defragmentation in its metrics, which it also serves meanwhile.
 *
 * @throws as `readClientPage`.
 */
export async function reportsDefragmentation(
  options: EtcdConnectionOptions,
  signal: AbortSignal,
): Promise<boolean> {
  return /^etcd_disk_defrag_inflight 1$/m.test(await readClientPage(options, PAGE, signal));
}
