import type { ControlServer } from '../../http/control-server.ts';
import type { AgentParts } from '../agent-parts.ts';

type Parts = Pick<AgentParts, 'operations' | 'joins' | 'backup' | 'testRestores' | 'offsite'>;

/** Names the work that a reload would interrupt. Returns `undefined` if there is none. */
export function runningWork(
  { operations, joins, backup, testRestores, offsite }: Parts,
  control: Pick<ControlServer, 'runningMethods'>,
): string | undefined {
  if (operations.active !== undefined) return `restore ${operations.active.id}`;
  if (joins.isRunning) return 'a rejoin';
  if (backup.isRunning) return 'a snapshot';
  if (testRestores.isRunning) return 'a test restore';
  if (offsite?.state.running !== undefined) return 'a copy outside of the hosts';
  // Who follows an operation that has stopped can wait for ever.
  const method = control.runningMethods.find((name) => name !== 'restore.watch');
  return method === undefined ? undefined : `the request ${method}`;
}
