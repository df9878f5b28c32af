import { join } from 'node:path';
import { startSchedule, type Schedule } from '../../backup/schedule/start-schedule.ts';
import { FIRST_TEST_RESTORE_RECORD } from '../../formats/earlier-releases/first-shape.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type Parts = Pick<
  AgentParts,
  'archive' | 'config' | 'catalog' | 'testRestores' | 'operations' | 'clock' | 'log'
>;

/** Starts the schedule of test restores. Returns `undefined` if none is configured. */
export async function scheduleTestRestores(parts: Parts): Promise<Schedule | undefined> {
  const { config, catalog, testRestores, operations, clock, log } = parts;
  const settings = config.testRestore.schedule;
  if (settings === undefined) return undefined;
  return await startSchedule({
    cron: settings.cron,
    timeZone: settings.timeZone,
    jitterMs: settings.jitterSeconds * 1000,
    catchUp: settings.catchUp,
    recordPath: join(config.agent.stateDir, 'test-restore-schedule.json'),
    formerRecordPath: join(config.agent.stateDir, FIRST_TEST_RESTORE_RECORD),
    clock,
    random: Math.random,
    log,
    run: async (signal) => {
      if (operations.boundBy !== undefined) {
        log.info({ operation: operations.boundBy }, 'scheduled test restore skipped: a restore is running');
        return 'skipped';
      }
      const newest = await catalog.newestVerified();
      if (newest === undefined || newest.grade === 'booted') {
        log.info(
          { newest: newest?.id },
          'scheduled test restore skipped: the newest verified snapshot is already tested, or there is none',
        );
        return 'skipped';
      }
      await testRestores.run({ id: newest.id, archive: parts.archive }, signal);
      return 'done';
    },
  });
}

/**
 * Stops a running test restore when a restore begins, because the restore needs the disk and the memory.
 *
 * @returns A function that removes the listener.
 */
export function stopForRestores({
  testRestores,
  operations,
  log,
}: Pick<Parts, 'testRestores' | 'operations' | 'log'>): () => void {
  return operations.onChange(() => {
    if (operations.active === undefined || !testRestores.isRunning) return;
    testRestores.cancelForRestore('a restore began').catch((error: unknown) => {
      log.error({ err: error }, 'cannot stop the running test restore');
    });
  });
}
