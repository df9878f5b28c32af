import { join } from 'node:path';
import * as z from 'zod';
import { absolutePath, command, seconds } from './fields.ts';

const common = {
  stopTimeoutSeconds: seconds()
    .default(90)
    .describe(
      'Timeout for stopping etcd, in seconds. etcd counts as stopped when no process has its files open.',
    ),
  startTimeoutSeconds: seconds()
    .default(30)
    .describe(
      'Timeout for the etcd process to start, in seconds. This does not include the time until the cluster has quorum.',
    ),
};

const systemd = z
  .strictObject({
    kind: z
      .literal('systemd')
      .describe('systemd runs etcd. Install `systemd/etcd-hold.conf` as a drop-in for the unit.'),
    unit: z
      .string()
      .regex(
        /^[A-Za-z0-9:_.@\\-]+\.service$/,
        'must be the full name of a systemd service, including `.service`',
      )
      .default('etcd.service')
      .describe('The systemd unit that runs etcd.'),
    systemctl: absolutePath()
      .exactOptional()
      .describe('The systemctl program. If unset: `systemctl` on PATH.'),
    ...common,
  })
  .describe('systemd');

const restartBackoff = z
  .strictObject({
    firstSeconds: seconds()
      .default(1)
      .describe('Delay before the first restart after etcd exits, in seconds.'),
    longestSeconds: seconds().default(60).describe('Maximum delay between restarts, in seconds.'),
  })
  .superRefine((section, context) => {
    if (section.firstSeconds <= section.longestSeconds) return;
    context.addIssue({ code: 'custom', path: ['longestSeconds'], message: 'must be at least firstSeconds' });
  })
  .describe('Delays between restarts while etcd keeps exiting. They grow from the first to the maximum.');

const childProcess = z
  .strictObject({
    kind: z
      .literal('process')
      .describe('The agent runs etcd as a process. etcd keeps running if the agent crashes.'),
    command: command().describe('The absolute path of etcd and its flags, one list entry each.'),
    onAgentStop: z
      .enum(['stop', 'leave'])
      .default('stop')
      .describe(
        'Whether a regular stop of the agent also stops etcd (`stop`) or leaves it running (`leave`).',
      ),
    logFile: absolutePath()
      .exactOptional()
      .describe("The file for etcd's output. If unset: `etcd.log` in `agent.stateDir`."),
    restartBackoff: restartBackoff.prefault({}),
    ...common,
  })
  .describe('process');

const operatorCommands = z
  .strictObject({
    kind: z.literal('command').describe('Your own commands start and stop etcd and report its status.'),
    start: command().describe(
      'Starts etcd. While the hold file (LIFEBOAT_HOLD_FILE) exists, this command must start etcd only if LIFEBOAT_MAY_START is set.',
    ),
    stop: command().describe('Stops etcd.'),
    status: command().describe(
      'Reports the status of etcd with its exit status. 0: running. 3: stopped. Any other: failed.',
    ),
    hold: command()
      .exactOptional()
      .describe(
        'Runs after the agent creates the hold file. Use it to inform other programs that can start etcd.',
      ),
    release: command()
      .exactOptional()
      .describe(
        'Runs before the agent removes the hold file, and before the agent starts etcd during a hold.',
      ),
    timeoutSeconds: seconds().default(60).describe('Timeout for each of these commands, in seconds.'),
    ...common,
  })
  .describe('command');

export const supervisorSection = z
  .discriminatedUnion('kind', [systemd, childProcess, operatorCommands])
  .describe(
    'How the agent starts and stops etcd on this host. `kind` determines which of the keys below apply.',
  );

type SupervisorSection = z.output<typeof supervisorSection>;

/** The section with all defaults. */
export type SupervisorConfig =
  | Exclude<SupervisorSection, { kind: 'process' }>
  | (Extract<SupervisorSection, { kind: 'process' }> & { logFile: string });

// The configuration is read before a `SupervisorKind` exists, so each kind gives two answers here.

/** Adds the default paths below `agent.stateDir`. */
export function completeSupervisor(supervisor: SupervisorSection, stateDir: string): SupervisorConfig {
  // eslint-disable-next-line no-restricted-syntax -- the compiler checks that no kind is missing
  switch (supervisor.kind) {
    case 'process':
      return { ...supervisor, logFile: supervisor.logFile ?? join(stateDir, 'etcd.log') };
    case 'systemd':
    case 'command':
      return supervisor;
  }
}

/** Returns the command line of etcd, if the section contains it. Its flags must match the section `etcd`. */
export function etcdCommandIn(supervisor: SupervisorSection): readonly string[] | undefined {
  // eslint-disable-next-line no-restricted-syntax -- the compiler checks that no kind is missing
  switch (supervisor.kind) {
    case 'process':
      return supervisor.command;
    case 'systemd':
    case 'command':
      return undefined;
  }
}
