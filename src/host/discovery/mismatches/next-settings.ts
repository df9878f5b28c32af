import { basename } from 'node:path';
import type { EtcdLimits } from '../../../formats/recovery/messages.ts';
import { hasProcess } from '../../supervisor/supervisor.ts';
import { lookupOf } from '../launch/etcd-settings.ts';
import { configFileOf, type EtcdLaunch } from '../launch/launch.ts';
import type { FoundEtcd } from '../member/find-etcd.ts';
import { findControlledEtcd, findNextEtcd, type SettingsCheck } from './find-differences.ts';

export type NextEtcd = Pick<FoundEtcd, 'launch' | 'settings' | 'contained'>;

/**
 * Returns how etcd will start, also while it is stopped. If a script starts it, the running etcd shows
 * that. Returns `undefined` if it is unknown.
 */
export async function findEtcdToStart(
  check: SettingsCheck,
  signal: AbortSignal,
): Promise<NextEtcd | undefined> {
  const next = await findNextEtcd(check, signal);
  if (next?.unknown.length === 0) return next;
  const running = await findRunningEtcd(check, signal);
  if (next === undefined) return running;
  // Variables can also come from a source that the agent cannot read.
  const environment = { ...running?.launch.environment, ...next.launch.environment };
  return { ...next, launch: { ...next.launch, environment } };
}

/** Returns the etcd that runs now, or `undefined` if there is none or its settings cannot be read. */
export async function findRunningEtcd(
  check: SettingsCheck,
  signal: AbortSignal,
): Promise<NextEtcd | undefined> {
  const state = await check.supervisor.state(signal);
  const found = hasProcess(state) ? await findControlledEtcd(check, state, signal) : undefined;
  return basename(found?.launch.argv[0] ?? '').startsWith('etcd') ? found : undefined;
}

/** etcd: server/storage/quota.go and server/embed/config.go, the same from 3.4 to 3.7. */
const LIMITS = [
  { name: 'quotaBytes', flag: 'quota-backend-bytes', fallback: 2 * 1024 ** 3 },
  { name: 'maxRequestBytes', flag: 'max-request-bytes', fallback: 1.5 * 1024 ** 2 },
  { name: 'maxTxnOps', flag: 'max-txn-ops', fallback: 128 },
] as const;

/** Returns the known limits of an etcd. A quota that is switched off is the largest number. */
export function limitsOf(launch: EtcdLaunch): EtcdLimits {
  const look = lookupOf(launch);
  const known = LIMITS.flatMap(({ name, flag, fallback }) => {
    const text = look(flag)?.value;
    if (text === undefined && !isFullyKnown(launch)) return [];
    const value = Number(text?.replaceAll('_', '') ?? fallback);
    const isDefault = !Number.isInteger(value) || (name === 'quotaBytes' && value === 0);
    const limit = Math.min(value < 0 ? Infinity : value, Number.MAX_SAFE_INTEGER);
    return [[name, isDefault ? fallback : limit] as const];
  });
  return Object.fromEntries(known);
}

/** Returns the cost with which an etcd hashes passwords, if that is set. etcd replaces an invalid one by its default. */
export function bcryptCostOf(launch: EtcdLaunch): number | undefined {
  const text = lookupOf(launch)('bcrypt-cost')?.value ?? '';
  return /^\d{1,2}$/.test(text) ? Number(text) : undefined;
}

/** With a configuration file, etcd ignores variables. */
export function isFullyKnown(launch: EtcdLaunch): boolean {
  return launch.hasUnreadVariables !== true || configFileOf(launch) !== undefined;
}

/** Returns the smallest known value of each limit. */
export function smallestLimits(all: readonly EtcdLimits[]): EtcdLimits {
  const smallest = LIMITS.flatMap(({ name }) => {
    const known = all.flatMap((limits) => limits[name] ?? []);
    return known.length === 0 ? [] : [[name, Math.min(...known)] as const];
  });
  return Object.fromEntries(smallest);
}
