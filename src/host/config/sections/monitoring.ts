import * as z from 'zod';
import { listenAddress } from './fields.ts';

const A_YEAR_SECONDS = 366 * 86_400;

export const monitoringSection = z
  .strictObject({
    enabled: z.boolean().default(true).describe('Whether the agent opens the monitoring listener.'),
    listen: listenAddress()
      .prefault('127.0.0.1:7401')
      .describe(
        'The address and port for the web page, `/metrics`, `/healthz` and `/readyz`. The listener uses plain HTTP without authentication. It shows host names, versions and sizes, never etcd keys or values. If the port is in use, the agent runs without the listener, reports the problem in `lifeboat status` and retries.',
      ),
    snapshotMaxAgeSeconds: z
      .int('must be a whole number of seconds')
      .min(1, 'must be at least 1')
      .max(A_YEAR_SECONDS, `must be at most ${A_YEAR_SECONDS}`)
      .exactOptional()
      .describe(
        'The age, in seconds, at which the newest verified snapshot counts as stale. If unset: twice the longest interval of the snapshot schedule, including its jitter.',
      ),
  })
  .describe('The read-only HTTP listener for Prometheus and health probes.');
