import { messageOf } from '../../base/errors/agent-error.ts';
import type { Log } from '../../base/log/log.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { EmptyStartGuard } from './empty-start-guard.ts';
import type { StartMarks } from './start-marks.ts';

interface Settled {
  readonly guard: EmptyStartGuard;
  readonly marks: StartMarks;
  readonly supervisor: Pick<Supervisor, 'state' | 'start' | 'heldBy' | 'fencedBy'>;
  readonly identity: (signal: AbortSignal) => Promise<MemberIdentity | undefined>;
  /** Whether etcd would really start on the configured data directory. */
  readonly usesConfiguredData: (signal: AbortSignal) => Promise<boolean>;
  readonly call: CallAgent;
  readonly log: Log;
}

/**
 * Finds out whether etcd may start without data, and tells the drop-in of its systemd unit. If a
 * start was refused before, starts etcd as soon as it may start.
 *
 * @returns Whether etcd waits for answers from other agents. They lift a fence after `member add`.
 */
export async function settleStart(settled: Settled, signal: AbortSignal): Promise<boolean> {
  const { guard, marks, call, log } = settled;
  const seemedNew = await guard.mayBeNewHost();
  const found = await guard.ask(call, signal);
  if (found === undefined) {
    const identity = await settled.identity(signal);
    const isNews = identity !== undefined && (await marks.recordData(identity));
    if (isNews) await startIfRefused(settled, signal);
    return false;
  }
  if (seemedNew && found.may === 'no') log.warn({ reason: found.reason }, 'etcd must not start without data');
  await marks.permitEmptyStart(found.may === 'yes');
  if (found.may === 'yes') await startIfRefused(settled, signal);
  else if (await settled.usesConfiguredData(signal)) await marks.guardStart();
  return found.may === 'unknown' || (await settled.supervisor.fencedBy())?.by === LOST_DATA;
}

async function startIfRefused({ guard, supervisor, log }: Settled, signal: AbortSignal): Promise<void> {
  const { isStartRefused = false } = await supervisor.state(signal);
  if (!isStartRefused || (await supervisor.heldBy()) !== undefined) return;
  if ((await supervisor.fencedBy()) !== undefined) return;
  log.info({}, 'starting etcd, whose start was refused before');
  await supervisor.start(signal).catch((error: unknown) => {
    signal.throwIfAborted();
    log.error({ error: messageOf(error) }, 'cannot start etcd');
  });
  guard.forgetAnswers();
}
