import { newestFirst } from '../../backup/catalog/ranking/ranking.ts';
import {
  SnapshotDirectoryReader,
  type SnapshotEntry,
} from '../../backup/catalog/storage/snapshot-directory.ts';
import { longestWaitOf } from '../../backup/schedule/cron-ticker.ts';
import { systemCodeOf } from '../../base/errors/agent-error.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import { NO_LOG } from '../../base/log/log.ts';
import { readRelease } from '../../base/release.ts';
import { systemClock } from '../../base/time/clock.ts';
import { connectEtcd } from '../../etcd/client/client.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { HostReport } from '../../formats/status/doctor-report.ts';
import type { DoctorContext } from '../../health/doctor/context.ts';
import { examineHost } from '../../health/doctor/examine-host.ts';
import { LineageStore } from '../../health/history/lineage-store.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { configReaders } from '../parts/config-readers.ts';
import { etcdOptions } from '../parts/settings.ts';
import { staleAfterSeconds } from '../parts/stale-snapshot.ts';

export interface LookWithoutAgent {
  readonly config: Config;
  readonly configFile: string;
  /** The value of `PATH`. */
  readonly searchPath: string;
  /** Why the agent is not reachable. */
  readonly agentProblem: string;
}

/** Runs the checks of `lifeboat doctor` without the agent, as the user of this process. Changes and starts nothing. */
export async function examineWithoutAgent(
  { config, configFile, searchPath, agentProblem }: LookWithoutAgent,
  signal: AbortSignal,
): Promise<HostReport> {
  const etcd = connectEtcd(etcdOptions(config));
  try {
    return await examineHost(
      {
        config,
        configFile,
        ...configReaders(configFile),
        release: readRelease(),
        searchPath,
        clock: systemClock,
        etcd,
        supervisor: await openReadOnlySupervisor(config, signal),
        snapshots: () => storedSnapshots(config),
        unusableSnapshots: async () =>
          (await storedEntries(config)).filter((entry) => entry.state !== 'readable'),
        staleAfterMs: staleAfterMs(config),
        agentProblem,
      },
      signal,
    );
  } finally {
    etcd.close();
  }
}

function staleAfterMs(config: Config): number | undefined {
  const { schedule } = config.snapshots;
  const longestWaitMs =
    schedule === undefined
      ? undefined
      : longestWaitOf(schedule.cron, schedule.timeZone) + schedule.jitterSeconds * 1000;
  const seconds = staleAfterSeconds(config, longestWaitMs === undefined ? undefined : { longestWaitMs });
  return seconds === undefined ? undefined : seconds * 1000;
}

/** Opens the supervisor, unless that would start etcd or remove a start permit. */
async function openReadOnlySupervisor(
  config: Config,
  signal: AbortSignal,
): Promise<DoctorContext['supervisor']> {
  const kind = configuredKind(config);
  try {
    const unavailable = await kind.reasonNotToOpen();
    if (unavailable !== undefined) return { unavailable };
    const refuseStart = (): Promise<undefined> => Promise.resolve(undefined);
    return await kind.open({ clock: systemClock, log: NO_LOG, refuseStart, isReadOnly: true }, signal);
  } catch (error) {
    if (systemCodeOf(error) !== 'EACCES') throw error;
    return { unavailable: `this user cannot read the state directory ${config.agent.stateDir}` };
  }
}

async function storedEntries({ snapshots }: Config): Promise<SnapshotEntry[]> {
  return (await ifPresent(new SnapshotDirectoryReader(snapshots.directory).list())) ?? [];
}

async function storedSnapshots(config: Config): Promise<SnapshotManifest[]> {
  const entries = await storedEntries(config);
  const manifests = entries.filter((entry) => entry.state === 'readable').map(({ manifest }) => manifest);
  const history = await LineageStore.open(config.agent.stateDir);
  return newestFirst(manifests, {
    lineage: (manifest) => history.relationOf(manifest),
    nowMs: systemClock.now(),
  });
}
