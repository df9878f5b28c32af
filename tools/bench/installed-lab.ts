import { startLab, type LabCluster, type LabOptions, inOwnSession } from '../../test/support/lab-cluster.ts';
import { makeKeys } from '../../test/support/lab-identity.ts';

/** etcd's defaults, with room for the data. */
export const ETCD_FLAGS = [
  ...['--heartbeat-interval', '100', '--election-timeout', '1000'],
  ...['--quota-backend-bytes', String(8 * 1024 ** 3)],
];

interface InstalledOptions extends Required<Pick<LabOptions, 'hosts' | 'directory' | 'node'>> {
  /** Replaces keys of that section. */
  readonly snapshots?: Record<string, unknown>;
  readonly testRestore?: Record<string, unknown>;
}

/**
 * Starts hosts as `init` and `join` set them up: with mutual TLS, the log, copies on the peers and a
 * snapshot each half hour. The first one is due after 29 minutes, so that all runs are alike.
 */
export async function startInstalled({
  snapshots,
  testRestore = {},
  ...options
}: InstalledOptions): Promise<LabCluster> {
  const lab = await startLab({
    ...options,
    started: 0,
    etcdFlags: ETCD_FLAGS,
    launcher: inOwnSession,
    configure: ({ mesh = {}, ...config }) => ({
      ...config,
      mesh: { listen: mesh['listen'] },
      snapshots: { keep: { last: 24, daily: 7 }, schedule: scheduleFrom(29, 30), log: {}, ...snapshots },
      testRestore,
      restore: {},
    }),
  });
  try {
    await makeKeys(lab.hosts, undefined);
    await Promise.all(lab.hosts.map((host) => lab.startAgent(host)));
    await lab.untilHealthy();
    return lab;
  } catch (error) {
    await lab[Symbol.asyncDispose]();
    throw error;
  }
}

export function scheduleFrom(afterMinutes: number, everyMinutes: number): { readonly cron: string } {
  const first = (new Date().getUTCMinutes() + afterMinutes) % everyMinutes;
  const minutes = Array.from({ length: 60 }, (_, minute) => minute).filter(
    (minute) => minute % everyMinutes === first,
  );
  return { cron: `${minutes.join(',')} * * * *` };
}
