import type { Command } from 'commander';
import type { RunInSession, Session } from '../session.ts';

/** `lifeboat history accept` */
export function addHistoryCommands(program: Command, run: RunInSession): void {
  program
    .command('history')
    .description('Accept the data of a cluster that was restored or wiped by hand')
    .command('accept')
    .description('Keep the data that the cluster has now; deletes no snapshot')
    .action((_options: unknown, command: Command) => run(command, acceptHistory));
}

async function acceptHistory(session: Session): Promise<number> {
  const result = await session.call('history.accept', { requestedBy: session.surroundings.requestedBy });
  session.print(result, ({ history, replaced, warnings }) => [
    replaced.length === 0
      ? `The cluster has history ${history}. No other history waits for a decision.`
      : `Accepted history ${history} in place of ${replaced.join(', ')}. No snapshot was deleted.`,
    ...warnings.map((warning) => `! ${warning}`),
  ]);
  return 0;
}
