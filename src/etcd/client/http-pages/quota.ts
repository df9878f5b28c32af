import { AgentError } from '../../../base/errors/agent-error.ts';
import type { EtcdConnectionOptions } from '../connection/connection-options.ts';
import { readClientPage } from './client-page.ts';

/** About 150 KiB are usual. */
const PAGE = { path: '/metrics', maxBytes: 4 * 1024 * 1024 };

/**
 * Returns the `--quota-backend-bytes` in force, also if it is the default. Reads it from etcd's
 * metrics, because only etcd 3.6 has it in its status. Returns `undefined` for an etcd without a
 * quota.
 *
 * @throws {AgentError} `ETCD_REFUSED` if the metrics do not contain it. Also as `readClientPage`.
 */
export async function readQuota(
  options: EtcdConnectionOptions,
  signal: AbortSignal,
): Promise<number | undefined> {
  const metrics = await readClientPage(options, PAGE, signal);
  const quotaBytes = Number(/^etcd_server_quota_backend_bytes (\S+)$/m.exec(metrics)?.[1] ?? NaN);
  if (Number.isNaN(quotaBytes))
    throw new AgentError('ETCD_REFUSED', `${options.endpoint} serves no metrics with the quota`);
  return quotaBytes > 0 ? quotaBytes : undefined;
}
