import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { isTimeout } from '../../etcd/client/connection/grpc-failure.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';

interface Waiting {
  readonly etcd: Pick<EtcdClient, 'status' | 'range'>;
  readonly clock: Clock;
  readonly expected: MemberIdentity;
  /** Also wait until the member is a voting member and linearizable reads succeed. */
  readonly asVoter?: boolean;
  readonly report: (words: string) => void;
}

const RETRY_MS = 250;
/** Time without a new state of the member. A growing log counts as one. */
const STALL_MS = 180_000;

/**
 * Waits until the etcd of this host serves as the expected member and has a leader.
 *
 * @throws {AgentError} `JOIN_FAILED` at once if another member responds, or after three minutes
 *   without a new state.
 */
export async function waitUntilServing(waiting: Waiting, signal: AbortSignal): Promise<void> {
  const { clock, report: say } = waiting;
  let last = '';
  // A member can change between two states for ever, for example between no leader and a timeout.
  const seen = new Set<string>();
  let changedAtMs = clock.now();
  for (;;) {
    const missing = await whatIsMissing(waiting, signal);
    if (missing === undefined) return;
    if (missing !== last) say(missing);
    if (!seen.has(missing)) changedAtMs = clock.now();
    seen.add((last = missing));
    if (clock.now() - changedAtMs >= STALL_MS)
      throw new AgentError('JOIN_FAILED', `no progress for ${STALL_MS / 1000} s: ${missing}`);
    await clock.sleep(RETRY_MS, signal);
  }
}

async function whatIsMissing(
  { etcd, expected, asVoter }: Waiting,
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    const { clusterId, memberId, leaderId, isLearner, raftIndex } = await etcd.status(signal);
    if (clusterId !== expected.clusterId || memberId !== expected.memberId) {
      const found = `etcd on this host serves as member ${memberId} of cluster ${clusterId}`;
      throw new AgentError(
        'JOIN_FAILED',
        `${found}, expected member ${expected.memberId} of cluster ${expected.clusterId}`,
      );
    }
    if (leaderId === undefined) return `the member has no leader yet, log index ${raftIndex}`;
    if (asVoter !== true) return undefined;
    if (isLearner) return `the member is still a learner, log index ${raftIndex}`;
    await etcd.range({ key: 'lifeboat', countOnly: true, serializable: false }, signal);
    return undefined;
  } catch (error) {
    signal.throwIfAborted();
    if (!(error instanceof AgentError) || error.code === 'JOIN_FAILED') throw error;
    return missingAfter(error, asVoter === true);
  }
}

/** Some refusals show that the member has joined. */
function missingAfter(error: AgentError, asVoter: boolean): string | undefined {
  // From 3.6 on, the status needs a login, which a learner refuses. It responds only after it has joined.
  if (error.code === 'ETCD_LEARNER') return asVoter ? 'the member is still a learner' : undefined;
  // etcd checks a password or a permission only after a linearizable read. `lifeboat doctor` reports the login.
  const isDenied =
    error.details['grpcStatus'] === 'PERMISSION_DENIED' || error.message.includes('authentication failed');
  if (isDenied) return undefined;
  const limit = isTimeout(error) ? ' (the limit is `etcd.requestTimeoutSeconds`)' : '';
  return `the member is not reachable yet: ${messageOf(error)}${limit}`;
}
