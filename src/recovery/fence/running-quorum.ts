import type { Clock } from '../../base/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { isAnswer } from '../../etcd/client/cluster-reads.ts';
import type { MemberQuorum } from '../../formats/running-member.ts';
import { quorumOfMember } from '../../health/assessment/member-quorum.ts';
import { readMember } from '../../health/survey/read-member.ts';

interface RunningEtcd {
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  /** Throws if the configuration is not that of the running etcd. */
  readonly requireConfigured: (signal: AbortSignal) => Promise<void>;
  readonly clock: Clock;
}

const ATTEMPTS = 3;
const PAUSE_MS = 1000;

/**
 * Reports whether the running etcd of this host takes part in a working quorum. An etcd that starts without quorum does
 * not respond to clients at all, so silence means "no" if the agent certainly asks the right process.
 */
export async function quorumOfRunningEtcd(
  { etcd, requireConfigured, clock }: RunningEtcd,
  signal: AbortSignal,
): Promise<MemberQuorum> {
  for (let attempt = 1; attempt <= ATTEMPTS; attempt += 1) {
    try {
      return quorumOfMember((await readMember(etcd, signal)).member);
    } catch (error) {
      signal.throwIfAborted();
      if (isAnswer(error)) return 'unknown';
    }
    await clock.sleep(PAUSE_MS, signal);
  }
  try {
    await requireConfigured(signal);
    return 'no';
  } catch {
    signal.throwIfAborted();
    return 'unknown';
  }
}
