import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { readClientPage } from './client-page.ts';

/** The response begins with the first node, so the rest of a long response is not needed. */
const PAGE = { path: '/v2/keys/', maxBytes: 4096 };

/**
 * Reports whether the member has keys of the v2 API, which no snapshot contains. Only etcd 3.4 and
 * 3.5 with `--enable-v2` support this API; every other etcd returns 404. Needs no quorum.
 * (etcd-io/etcd 3.4: etcdserver/api/v2http/client.go)
 *
 * @throws as `readClientPage`.
 */
export async function holdsV2Keys(options: EtcdConnectionOptions, signal: AbortSignal): Promise<boolean> {
  return (await readClientPage(options, PAGE, signal)).includes('"nodes":[{');
}
