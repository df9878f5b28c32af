import { join } from 'node:path';
import type { CommonSupervisorOptions } from '../supervisor/supervisor.ts';
import type { HostSections } from './supervisor-kind.ts';

const START_SETTLE_MS = 300;

/** Returns the options that the supervisors of all kinds get. */
export function commonOptions({ agent, etcd }: HostSections): CommonSupervisorOptions {
  return {
    holdFile: join(agent.stateDir, 'hold'),
    dataDir: etcd.dataDir,
    // Only checks that etcd starts. The gate checks that etcd keeps running.
    settleMs: START_SETTLE_MS,
    ...(etcd.walDir === undefined ? {} : { walDir: etcd.walDir }),
  };
}
