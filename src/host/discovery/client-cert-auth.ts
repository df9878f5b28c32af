import { hasProcess } from '../supervisor/supervisor.ts';
import { findControlledEtcd, findNextEtcd, type SettingsCheck } from './find-differences.ts';

/**
 * Returns whether etcd takes the user of a client from its certificate (`--client-cert-auth`). Reads
 * the flags of the running etcd, or those of the next start if etcd is stopped. Returns `undefined`
 * if they are unknown, for example because a script starts etcd.
 */
export async function usesClientCertAuth(
  check: SettingsCheck,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const state = await check.supervisor.state(signal);
  const found = hasProcess(state)
    ? await findControlledEtcd(check, state, signal)
    : await findNextEtcd(check, signal);
  if (found === undefined) return undefined;
  const { settings, unknown } = found;
  return settings.clientCertAuth || (unknown.length === 0 ? false : undefined);
}
