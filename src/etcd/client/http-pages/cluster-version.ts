import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { readClientPage } from './client-page.ts';

/**
 * Returns the version of the cluster, for example `3.4.0`. It is that of the oldest member. Returns `undefined` if the
 * cluster has not decided, or if the member does not say.
 *
 * @throws As `readClientPage`.
 */
export async function readClusterVersion(
  options: EtcdConnectionOptions,
  signal: AbortSignal,
): Promise<string | undefined> {
  const page = await readClientPage(options, { path: '/version', maxBytes: 4096 }, signal);
  return /"etcdcluster":"(\d+\.\d+\.\d+)"/.exec(page)?.[1];
}
