import type { Command } from 'commander';
import type { LookWithoutAgent } from '../../agent/status/examine-without-agent.ts';
import { asAgentError, type AgentError } from '../../base/errors/agent-error.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import { reportOf, type DoctorReport, type HostReport } from '../../formats/status/doctor-report.ts';
import { takeEnvironment } from '../../host/config/load/environment.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { RunInSession, Session } from '../session.ts';
import { interruptedBy } from '../stop-signals.ts';
import { doctorText, verboseDoctorText } from './doctor-text.ts';

/** `lifeboat doctor` */
export function addDoctorCommand(program: Command, run: RunInSession): void {
  program
    .command('doctor')
    .description('Check that snapshots and restores will work on this host')
    .option('--all', 'check every host of the cluster')
    .option('--verbose', 'also list the checks that are ok')
    .action((options: { readonly all?: boolean }, command: Command) =>
      run(command, async (session) => {
        const report = await runChecks(session, options.all === true);
        session.print(report, session.isVerbose ? verboseDoctorText : doctorText);
        return report.status === 'fail' ? 1 : 0;
      }),
    );
}

/**
 * Lets the agent run the checks, because its user's rights and its connections count. Without an agent, this
 * command runs the checks that it can.
 */
async function runChecks(session: Session, all: boolean): Promise<DoctorReport> {
  try {
    return await session.call('doctor', { all });
  } catch (thrown) {
    const error = asAgentError(thrown);
    // METHOD_UNKNOWN: the agent has another release. Any other error is a failure of this command, not a finding.
    if (error.code !== 'AGENT_UNREACHABLE' && error.code !== 'METHOD_UNKNOWN') throw error;
    return reportOf([await checkWithoutAgent(session, error)]);
  }
}

async function checkWithoutAgent(session: Session, agentProblem: AgentError): Promise<HostReport> {
  const { configFile, surroundings } = session;
  let config: Config;
  try {
    config = await session.readConfig();
  } catch (thrown) {
    return withoutConfig(session, agentProblem, asAgentError(thrown));
  }
  using stop = interruptedBy(['SIGTERM', 'SIGINT'], surroundings.signals, () => {
    surroundings.endNow(1);
  });
  const searchPath = takeEnvironment().path;
  return await loadAndLook(
    { config, configFile, searchPath, agentProblem: agentProblem.message },
    stop.signal,
  );
}

/** Imports the agent on demand. A separate function for the reason given in agent.ts. */
async function loadAndLook(look: LookWithoutAgent, signal: AbortSignal): Promise<HostReport> {
  const { examineWithoutAgent } = await import('../../agent/status/examine-without-agent.ts');
  return await examineWithoutAgent(look, signal);
}

const NEW_HOST_HINT =
  'If this host is new or lost its disk, run `lifeboat invite --replace-key` on a host that has an agent, and the `lifeboat join` line that it prints here. On the first or only host, run `lifeboat init`.';

/** The report when the configuration cannot be read: no other check is possible. */
function withoutConfig(
  { configFile, surroundings }: Session,
  agentProblem: AgentError,
  configProblem: AgentError,
): HostReport {
  const { clock, release, requestedBy } = surroundings;
  return {
    agent: 'unknown',
    release,
    by: 'command',
    user: requestedBy.split('@')[0] ?? requestedBy,
    checkedAt: new Date(clock.now()).toISOString(),
    checks: [
      {
        id: 'agent.running',
        status: 'fail',
        found: agentProblem.message,
        hint: 'The agent needs a valid configuration: see the next check.',
      },
      {
        id: 'agent.config',
        status: 'fail',
        found: configProblem.message,
        hint: `${NEW_HOST_HINT} Check an existing configuration with \`lifeboat config check --config ${shellWord(configFile)}\`.`,
      },
    ],
  };
}
