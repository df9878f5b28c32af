import type { Command } from 'commander';
import { keepYoungGenerationSmall } from '../../agent/garbage-collection.ts';
import type { RunInSession, Session } from '../session.ts';
import { interruptedBy } from '../stop-signals.ts';
import { reloadAgent } from './reload-agent.ts';

/** `lifeboat agent`, and the hidden command that its unit runs for a reload. */
export function addAgentCommand(program: Command, run: RunInSession): void {
  program
    .command('agent')
    .description('Run the agent (normally started by systemd)')
    .action((_options: object, command: Command) => run(command, serve));
  program
    .command('agent-reload', { hidden: true })
    .description('Send SIGHUP to the agent, and wait until the new configuration is in force')
    .argument('<pid>', 'process ID of the agent')
    .action((pid: string, _options: object, command: Command) =>
      run(command, (session) => reloadAgent(session, pid)),
    );
}

/**
 * The first SIGTERM or SIGINT stops the agent cleanly. The second ends the process at once. SIGHUP
 * applies a changed configuration, and has no effect while the agent loads.
 */
async function serve(session: Session): Promise<number> {
  const { signals, endNow } = session.surroundings;
  using stop = interruptedBy(['SIGTERM', 'SIGINT'], signals, () => {
    endNow(1);
  });
  let reload = (): void => undefined;
  signals.on('SIGHUP', () => {
    reload();
  });
  return await loadAndRun(session, stop.signal, (next) => {
    reload = next;
  });
}

/**
 * Imports the agent on demand, so that other commands start fast. A separate function, because tsc (6.0.3) does
 * not rewrite the `.ts` of an `import()` in the scope of a `using`.
 */
async function loadAndRun(
  { configFile, surroundings }: Session,
  signal: AbortSignal,
  onReload: (reload: () => void) => void,
): Promise<number> {
  // Before the import, which would double the young generation.
  keepYoungGenerationSmall();
  const { runAgent } = await import('../../agent/run-agent.ts');
  const { threadProgram, remoteProgram } = surroundings;
  return await runAgent({ configFile, threadProgram, remoteProgram, signal, onReload });
}
