import type { Clock } from '../../base/clock.ts';
import { pathExists } from '../../base/files/directories.ts';
import { memberDirOf } from '../../etcd/data-directory/paths.ts';
import type { FoundState } from '../../formats/restore-plan.ts';
import { hasProcess, type EtcdState, type Supervisor } from '../../host/supervisor/supervisor.ts';

interface Found {
  readonly supervisor: Pick<Supervisor, 'state'>;
  readonly dataDir: string;
  /** Whether etcd responded to a status request. */
  readonly answers: boolean;
  readonly clock: Clock;
}

/** An etcd that cannot start exits within this time. */
const START_MS = 4000;
const POLL_MS = 200;

/**
 * Returns the state of this host's etcd. A process that does not respond is `running`: it can serve other clients, for
 * example if it refuses the certificate of the agent. It is `restarting` only if the agent sees it exit.
 */
export async function foundState(found: Found, signal: AbortSignal): Promise<FoundState> {
  const { supervisor, dataDir, answers } = found;
  const state = await supervisor.state(signal);
  if (hasProcess(state))
    return answers || !(await exitsSoon(found, state, signal)) ? 'running' : 'restarting';
  if (!(await pathExists(memberDirOf(dataDir)))) return 'absent';
  return state.state === 'starting' ? 'restarting' : 'stopped';
}

async function exitsSoon(
  { supervisor, clock }: Found,
  { pid, startedAt }: EtcdState,
  signal: AbortSignal,
): Promise<boolean> {
  const ageMs = startedAt === undefined ? 0 : Math.max(0, clock.now() - Date.parse(startedAt));
  for (let leftMs = START_MS - ageMs; leftMs > 0; leftMs -= POLL_MS) {
    await clock.sleep(POLL_MS, signal);
    const later = await supervisor.state(signal);
    if (!hasProcess(later) || later.pid !== pid) return true;
  }
  return false;
}
