import { AgentError } from '../../../base/errors/agent-error.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import type { SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision, UndoDecision } from '../../../formats/recovery/plan.ts';
import { PLAN_COMMAND } from '../../../health/advice/commands/commands.ts';
import { mostAdvanced } from './hosts.ts';

type Alarms = PlanDecision['alarms'];

/**
 * Decides what a restore does with the alarms in its snapshot. It never keeps CORRUPT: this alarm says
 * that the old members differ, and all new members get the same data. With it, etcd commits no write.
 */
export function decideAlarms(inSnapshot: Readonly<Alarms['carried']>, disarmAlarms: boolean): Alarms {
  const carried = inSnapshot.map(({ memberId, alarm }) => ({ memberId, alarm }));
  if (carried.length === 0) return { carried, action: 'none' };
  return { carried, action: disarmAlarms || hasCorrupt({ carried }) ? 'disarm' : 'tolerate' };
}

export function corruptionWarnings({ alarms }: PlanDecision): string[] {
  if (!hasCorrupt(alarms)) return [];
  return [
    'The snapshot contains the alarm CORRUPT: the old members had different data. The restore gives all members the data of this snapshot, and clears its alarms. Check the data afterwards.',
  ];
}

/**
 * Refuses to return to members that differ, because they cannot pass the gate.
 *
 * @throws {AgentError} `UNDO_REFUSED`
 */
export function refuseCorruptUndo(
  { alarms, returnsTo }: UndoDecision,
  setAside: readonly SetAsideFacts[],
): void {
  if (!hasCorrupt(alarms)) return;
  const isSuspect = ({ data }: SetAsideFacts): boolean =>
    alarms.carried.some(({ memberId, alarm }) => alarm === 'CORRUPT' && memberId === data?.memberId);
  const { clusterId } = returnsTo;
  const trusted = setAside.filter((host) => !isSuspect(host));
  const best = mostAdvanced(trusted, clusterId) ?? mostAdvanced(setAside, clusterId);
  const source = setAside.find(({ data }) => data?.memberId === best?.memberId);
  const database = shellWord(`${source?.path ?? ''}/snap/db`);
  throw new AgentError(
    'UNDO_REFUSED',
    `cluster ${clusterId} has the alarm CORRUPT, so it would refuse all writes. Restore the data of one member instead. On ${source?.agent ?? ''}: \`${PLAN_COMMAND} --file ${database} --skip-hash-check --reason 'no undo under CORRUPT' --discard-current\``,
  );
}

function hasCorrupt({ carried }: Pick<Alarms, 'carried'>): boolean {
  return carried.some(({ alarm }) => alarm === 'CORRUPT');
}
