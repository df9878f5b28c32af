import { basename, resolve } from 'node:path';
import type { EtcdLimits } from '../../formats/restore-messages.ts';
import { hasProcess } from '../supervisor/supervisor.ts';
import { findControlledEtcd, findNextEtcd, type SettingsCheck } from './find-differences.ts';
import type { FoundEtcd } from './find-etcd.ts';
import { configFileOf, readFlags, variableOf, type EtcdLaunch } from './launch.ts';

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
  const state = await check.supervisor.state(signal);
  const found = hasProcess(state) ? await findControlledEtcd(check, state, signal) : undefined;
  const running = basename(found?.launch.argv[0] ?? '').startsWith('etcd') ? found : undefined;
  if (next === undefined) return running;
  // Variables can also come from a source that the agent cannot read.
  const environment = { ...running?.launch.environment, ...next.launch.environment };
  return { ...next, launch: { ...next.launch, environment } };
}

/** etcd: server/storage/quota.go and server/embed/config.go, the same from 3.4 to 3.7. */
const DEFAULTS = { quotaBytes: 2 * 1024 ** 3, maxRequestBytes: 1.5 * 1024 ** 2, maxTxnOps: 128 } as const;

/** Returns the limits of an etcd. A quota that is switched off is the largest number. */
export function limitsOf(launch: EtcdLaunch): Required<EtcdLimits> {
  const numberOf = (flag: string, fallback: number): number => {
    const value = Number(valueOf(launch, flag)?.replaceAll('_', '') ?? fallback);
    if (!Number.isInteger(value)) return fallback;
    return value < 0 ? Number.MAX_SAFE_INTEGER : Math.min(value, Number.MAX_SAFE_INTEGER);
  };
  return {
    quotaBytes: numberOf('quota-backend-bytes', 0) || DEFAULTS.quotaBytes,
    maxRequestBytes: numberOf('max-request-bytes', DEFAULTS.maxRequestBytes),
    maxTxnOps: numberOf('max-txn-ops', DEFAULTS.maxTxnOps),
  };
}

/** Returns the smallest known value of each limit. */
export function smallestLimits(all: readonly EtcdLimits[]): EtcdLimits {
  const smallest = (['quotaBytes', 'maxRequestBytes', 'maxTxnOps'] as const).flatMap((name) => {
    const known = all.flatMap((limits) => limits[name] ?? []);
    return known.length === 0 ? [] : [[name, Math.min(...known)] as const];
  });
  return Object.fromEntries(smallest);
}

/** Returns the path of a TLS file for the connections between members, if it is set and known. */
export function peerFileOf(launch: EtcdLaunch, name: 'cert-file' | 'trusted-ca-file'): string | undefined {
  const path = valueOf(launch, `peer-${name}`, ['peer-transport-security', name]);
  const base = path?.startsWith('/') === true ? '/' : launch.workingDirectory;
  return path === undefined || base === undefined ? undefined : resolve(base, path);
}

/** With a configuration file, etcd ignores flags and variables. */
function valueOf(
  launch: EtcdLaunch,
  flag: string,
  keysInFile: readonly string[] = [flag],
): string | undefined {
  const value =
    configFileOf(launch) === undefined
      ? (readFlags(launch.argv).get(flag) ?? launch.environment[variableOf(flag)])
      : keysInFile.reduce(childOf, launch.configFile);
  return (typeof value === 'string' && value !== '') || typeof value === 'number' ? String(value) : undefined;
}

function childOf(group: unknown, key: string): unknown {
  return typeof group === 'object' && group !== null ? (group as Record<string, unknown>)[key] : undefined;
}
