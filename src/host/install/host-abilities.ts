import { asAgentError } from '../../base/errors/agent-error.ts';
import { runCommand } from '../../base/processes/run-command.ts';

/** What the agent uses if the host has it. Some long-term distributions do not. */
export interface HostAbilities {
  /** polkit can allow a user to control one unit. Before 0.106, it can only allow all units. */
  readonly hasPolkitRules: boolean;
  /**
   * `systemd-notify` waits until systemd has read its message. Before 246 it exits at once, and systemd drops the message
   * of a process that is gone. Only a sender with CAP_SYS_ADMIN avoids that (systemd: NEWS of 246, sd_notify(3)).
   */
  readonly hasReliableNotify: boolean;
}

const TIMEOUT_MS = 60_000;

/** Asks polkit and systemd for their versions. Changes nothing. */
export async function findAbilities(signal: AbortSignal): Promise<HostAbilities> {
  return abilitiesOf({
    pkaction: await versionText('pkaction', signal),
    systemctl: await versionText('systemctl', signal),
  });
}

/** Decides from the output of `--version`. An unknown version has no ability, because the substitutes work everywhere. */
export function abilitiesOf(output: Readonly<Record<'pkaction' | 'systemctl', string>>): HostAbilities {
  // The release after 0.120 is 121.
  const polkit = Number(/version (?:0\.)?(\d+)/.exec(output.pkaction)?.[1]);
  const systemd = Number(/^systemd (\d+)/.exec(output.systemctl)?.[1]);
  return { hasPolkitRules: polkit >= 106, hasReliableNotify: systemd >= 246 };
}

async function versionText(program: string, signal: AbortSignal): Promise<string> {
  try {
    return (await runCommand(program, ['--version'], { signal, timeoutMs: TIMEOUT_MS })).stdout;
  } catch (error) {
    if (asAgentError(error).code === 'COMMAND_NOT_FOUND') return '';
    throw error;
  }
}
