import { hasProcess } from '../../supervisor/supervisor.ts';
import { findControlledEtcd, findNextEtcd, type SettingsCheck } from './find-differences.ts';

/** Returns whether etcd takes the user of a client from its certificate (`--client-cert-auth`). See `readSwitch`. */
export async function usesClientCertAuth(
  check: SettingsCheck,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  return await readSwitch('clientCertAuth', check, signal);
}

/**
 * Reads a switch of the running etcd, or that of the next start if etcd is stopped. Returns `undefined` if it is unknown, for
 * example because a script starts etcd.
 */
export async function readSwitch(
  name: 'clientCertAuth' | 'unsafeNoFsync',
  check: SettingsCheck,
  signal: AbortSignal,
): Promise<boolean | undefined> {
  const state = await check.supervisor.state(signal);
  const found = hasProcess(state)
    ? await findControlledEtcd(check, state, signal)
    : await findNextEtcd(check, signal);
  if (found === undefined) return undefined;
  const { settings, unknown } = found;
  return settings[name] || (unknown.length === 0 ? false : undefined);
}
