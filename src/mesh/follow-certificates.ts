import type { Clock } from '../base/clock.ts';
import type { Log } from '../base/log/log.ts';
import { repeat } from '../base/repeat.ts';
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
 * the old ones, and the agent logs that.
 */
export async function followCertificates(current: TlsMaterial, options: FollowOptions): Promise<void> {
  const { clock, files, log, self, signal } = options;
  let used = current;
  const step = async (): Promise<void> => {
    const found = await readTlsMaterial(files, self);
    if (sameMaterial(found, used)) return;
    options.onChange(found);
    used = found;
    log?.info({ certFile: files.certFile }, 'mesh listener uses the new certificate');
  };
  const job = { what: 'use the new mesh certificate files', everyMs: CHECK_INTERVAL_MS, step };
  await repeat({ ...job, firstWaitMs: CHECK_INTERVAL_MS }, { clock, log }, signal).ended;
}
