import { join } from 'node:path';
import { startSchedule, type Schedule } from '../../backup/schedule/start-schedule.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { isLearnerWithoutSnapshots } from '../parts/learner.ts';
import { trackSnapshot } from '../parts/track-snapshot.ts';

type Parts = Pick<
  AgentParts,
  'config' | 'backup' | 'etcd' | 'operations' | 'underWay' | 'activity' | 'tally' | 'clock' | 'log'
>;

/** Starts the snapshot schedule. Returns `undefined` if none is configured. */
export async function scheduleSnapshots(parts: Parts): Promise<Schedule | undefined> {
  const { config, backup, operations, clock, log } = parts;
  const settings = config.snapshots.schedule;
  if (settings === undefined) return undefined;
  return await startSchedule({
    cron: settings.cron,
    timeZone: settings.timeZone,
    jitterMs: settings.jitterSeconds * 1000,
    catchUp: settings.catchUp,
    recordPath: join(config.agent.stateDir, 'schedule.json'),
    clock,
    random: Math.random,
    log,
    run: async (signal) => {
      const { active } = operations;
      // The restore needs the disk and the member. A snapshot taken now would be of no use.
      if (active !== undefined) {
        log.info({ operation: active.id }, 'scheduled snapshot skipped: a restore is running');
        return 'skipped';
      }
      if (await isLearnerWithoutSnapshots(parts, signal)) {
        log.info({}, 'scheduled snapshot skipped: the member is a learner, and refuses it');
        return 'skipped';
      }
      const taken = await trackSnapshot(parts, undefined, (report) =>
        backup.save({ trigger: 'schedule', skipUnchanged: settings.skipUnchanged }, signal, report),
      );
      if ('skipped' in taken) {
        log.info({ revision: taken.revision }, 'scheduled snapshot skipped: no changes since the last one');
        return 'skipped';
      }
      const { id, revision, sizeBytes, durationMs } = taken.manifest;
      log.info({ id, revision, sizeBytes, durationMs, removed: taken.removed }, 'scheduled snapshot saved');
      if (taken.postSnapshot?.ok === false) throw taken.postSnapshot.error;
      return 'done';
    },
  });
}
