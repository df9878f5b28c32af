import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { readClientPage } from './client-page.ts';

const PAGE = { path: '/metrics', maxBytes: 4 * 1024 * 1024 };
const ACTIVE_PEER = /^etcd_network_active_peers\{.*Remote="([0-9a-f]{1,16})".*\} (\S+)$/gm;

/**
 * Returns the IDs of the members to which this member is connected. etcd decides with them whether it
 * adds a member. Returns `undefined` if etcd does not serve its metrics.
 *
 * @throws as `readClientPage`.
 */
export async function readConnectedIds(
  options: EtcdConnectionOptions,
  signal: AbortSignal,
): Promise<string[] | undefined> {
  const metrics = await readClientPage(options, PAGE, signal);
  if (!metrics.includes('etcd_server_has_leader')) return undefined;
  const active = [...metrics.matchAll(ACTIVE_PEER)].filter(([, , links]) => Number(links) > 0);
  return active.map(([, id = '']) => id.padStart(16, '0'));
}
