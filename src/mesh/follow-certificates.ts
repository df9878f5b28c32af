import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log/log.ts';
import { sleepUnlessAborted } from '../base/time-limit.ts';
import type { MeshTls } from './mesh-options.ts';
import { readTlsMaterial, sameMaterial, type TlsMaterial } from './tls-material.ts';

interface FollowOptions {
  readonly files: MeshTls;
  readonly self: string;
  readonly clock: Clock;
  readonly log: Log | undefined;
  readonly signal: AbortSignal;
  onChange(material: TlsMaterial): void;
}

const CHECK_INTERVAL_MS = 60_000;

/**
 * Checks every minute whether the certificate files have changed, and passes new certificates to
 * `onChange`. During a renewal, certificate and key can be inconsistent. The listener then keeps
 * the old ones, and the agent logs a warning.
 */
export async function followCertificates(current: TlsMaterial, options: FollowOptions): Promise<void> {
  const { clock, files, log, self, signal } = options;
  let used = current;
  while (await sleepUnlessAborted(clock, CHECK_INTERVAL_MS, signal)) {
    try {
      const found = await readTlsMaterial(files, self);
      if (sameMaterial(found, used)) continue;
      options.onChange(found);
      used = found;
      log?.info({ certFile: files.certFile }, 'mesh listener uses the new certificate');
    } catch (error) {
      log?.warn({ err: error }, 'new mesh certificate files are not usable, listener keeps the old ones');
    }
  }
}
