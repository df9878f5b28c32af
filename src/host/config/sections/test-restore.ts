import * as z from 'zod';
import { scheduleKeys } from './schedule.ts';

const schedule = z
  .strictObject(
    scheduleKeys({
      jitterSeconds: 600,
      jitterReason: 'Prevents all hosts from running a second etcd at the same time.',
    }),
  )
  .describe(
    'The schedule for test restores of the newest verified snapshot. A run is skipped if that snapshot has already passed a test restore. If unset, the agent runs test restores only on command.',
  );

export const testRestoreSection = z
  .strictObject({ schedule: schedule.exactOptional() })
  .describe(
    'Test restores. The agent restores a snapshot into a scratch directory next to the snapshots and starts a temporary etcd on it.',
  );
