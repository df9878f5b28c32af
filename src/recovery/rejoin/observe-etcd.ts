import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { isAnswer } from '../../etcd/client/cluster-reads.ts';
import { describeUsers, processesUsing } from '../../host/procfs/open-files.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import { assessEtcd, countExits, type EtcdRun, type EtcdSample } from './assess-etcd.ts';

interface Observed {
  readonly supervisor: Pick<Supervisor, 'state'>;
  readonly etcd: Pick<EtcdClient, 'status'>;
  /** The data directory and the WAL directory. */
  readonly directories: readonly string[];
  readonly clock: Clock;
  /** One look is enough, because this etcd has nothing to lose. */
  readonly isBlank?: boolean;
}

const POLL_MS = 250;
/** Long enough for two exits of an etcd that its unit restarts every ten seconds. */
const WATCH_MS = 45_000;

/**
 * Finds out whether etcd runs on this host. Returns at once if etcd responds or has no process.
 * Otherwise watches the process for up to 45 seconds. Changes nothing.
 *
 * @throws {AgentError} `CANCELLED`. Every other error means that the answer is unknown.
 */
export async function observeEtcd(observed: Observed, signal: AbortSignal): Promise<EtcdRun> {
  const { clock } = observed;
  const deadline = clock.now() + (observed.isBlank === true ? 0 : WATCH_MS);
  let seen: { readonly pid?: number; readonly exits: number } = { exits: 0 };
  for (;;) {
    try {
      const sample = await sampleEtcd(observed, signal);
      seen = countExits(seen, sample);
      const found = assessEtcd(sample, seen.exits, clock.now() >= deadline);
      if (found !== undefined) return found;
    } catch (error) {
      signal.throwIfAborted();
      if (!(error instanceof AgentError)) throw error;
      return { runs: 'unknown', evidence: error.message };
    }
    await clock.sleep(POLL_MS, signal);
  }
}

async function sampleEtcd(
  { supervisor, etcd, directories }: Observed,
  signal: AbortSignal,
): Promise<EtcdSample> {
  const response = await responseOf(etcd, signal);
  const state = await supervisor.state(signal);
  const writers = (await processesUsing(directories)).filter(({ writing }) => writing);
  return { ...response, state, ...(writers.length === 0 ? {} : { writers: describeUsers(writers) }) };
}

async function responseOf(
  etcd: Observed['etcd'],
  signal: AbortSignal,
): Promise<Pick<EtcdSample, 'response' | 'silence'>> {
  try {
    const { clusterId, memberId } = await etcd.status(signal);
    return { response: `etcd on this host serves as member ${memberId} of cluster ${clusterId}` };
  } catch (error) {
    signal.throwIfAborted();
    const problem = messageOf(error);
    return isAnswer(error) ? { response: `etcd on this host responds: ${problem}` } : { silence: problem };
  }
}
