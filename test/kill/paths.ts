import type { LabOptions } from '../support/lab-cluster.ts';
import { KillLane, type SceneKind } from './kill-lane.ts';

/** The outcome of the restore without a crash. */
export type Path = 'commit' | 'rollback' | 'abort';

export const SCENE_OF: Readonly<Record<Path, SceneKind>> = {
  commit: 'lost',
  rollback: 'serving',
  abort: 'serving',
};

/** Makes the `preStop` hook fail on h3. The restore then aborts after other hosts have stopped. */
const preStopFails: NonNullable<LabOptions['configure']> = (config, { name }) => {
  if (name !== 'h3') return config;
  const preStop = { command: ['/bin/sh', '-c', 'sleep 1; exit 1'] };
  return { ...config, restore: { ...config['restore'], preStop } };
};

/** The points at which the first coordinator is killed in runs with the role `successor`. */
export const GONE_AT: Readonly<Record<Path, string>> = {
  commit: 'after decided/commit=commit+operation/committing',
  rollback: 'after proposed/acceptance=rollback+operation/rolling-back',
  abort: 'after proposed/commit=abort+operation/aborting',
};

/** @param takeoverAfterSeconds - 0: no automatic takeover. */
export function laneOf(path: Path, directory: string, takeoverAfterSeconds = 0): KillLane {
  return new KillLane(directory, {
    kind: SCENE_OF[path],
    hasTestRestore: path === 'abort',
    takeoverAfterSeconds,
    ...(path === 'abort' ? { configure: preStopFails } : {}),
  });
}

/** Returns the lane for faults. The cluster has no quorum, and proxies connect h1 and h2. */
export function faultLane(directory: string): KillLane {
  return new KillLane(directory, { kind: 'lost', hasTestRestore: false, isProxied: true });
}
