import { Command, CommanderError, Option } from 'commander';
import { AgentError, asAgentError } from '../base/errors/agent-error.ts';
import { hasControlCharacters } from '../base/text/control-characters.ts';
import { addChangesCommand } from './changes/command.ts';
import { addCompletionCommand } from './completion/command.ts';
import { addIdsCommand } from './completion/ids.ts';
import { addExamples } from './examples.ts';
import { exitStatusOfError } from './exit-status.ts';
import { acceptFormerArguments } from './former-arguments.ts';
import { formatHelp, helpLines } from './help.ts';
import { addAgentCommand } from './host/agent.ts';
import { addAuditCommands } from './host/audit.ts';
import { addConfigCommand } from './host/config.ts';
import { addDoctorCommand } from './host/doctor.ts';
import { addHeartbeatCommand } from './host/heartbeat.ts';
import { addHistoryCommands } from './host/history.ts';
import { addInstallCommands } from './host/install-commands.ts';
import { addMemberCommands } from './host/member.ts';
import { addStatusCommand } from './host/status.ts';
import { addRestoreCommands } from './restore/run.ts';
import { errorText, Session, type GlobalOptions, type RunInSession, type Surroundings } from './session.ts';
import { addSetupCommands } from './setup/commands.ts';
import { addSnapshotCommands } from './snapshot/commands.ts';
import { printableLines } from './terminal/printable.ts';
import { messageLines } from './terminal/table.ts';
import { warningPrinter } from './terminal/warning.ts';

export const EXIT_STATUS_HELP = `
Exit status:
  0  success
  1  failure
  2  invalid usage or configuration
  3  refused by a safety check; nothing was changed
  4  the restore was rolled back: etcd runs on the old data
  5  the restore is stuck: an operator must decide
  6  the agent is unreachable
  7  the restore was aborted: nothing was changed
  130  Ctrl-C ended only this command; the restore continues`;

/**
 * Runs a command line. Prints errors instead of throwing them.
 *
 * @param args - The arguments without the program name.
 * @returns The exit status.
 */
export async function runCommandLine(args: readonly string[], surroundings: Surroundings): Promise<number> {
  let exitStatus = 0;
  const program = buildProgram(surroundings, async (command, work) => {
    refuseControlCharacters(command);
    requirePlainPath('LIFEBOAT_SOCKET', surroundings.controlSocket);
    requirePlainPath('LIFEBOAT_CONFIG', surroundings.configFile);
    const options = command.optsWithGlobals<GlobalOptions>();
    exitStatus = await work(new Session(options, surroundings, program.args[0]));
  });
  try {
    const todaysArgs = acceptFormerArguments(program, args, warningPrinter(surroundings.terminal));
    await program.parseAsync(todaysArgs, { from: 'user' });
    return exitStatus;
  } catch (error) {
    if (error instanceof CommanderError && error.exitCode === 0) return 0;
    const failure = error instanceof CommanderError ? usageError(error) : asAgentError(error);
    const isJson = asksForJson(args);
    // Commander has already printed the help, which is enough in text mode.
    if (isJson || !isHelp(error)) printFailure(failure, isJson, new Session(program.opts(), surroundings));
    return exitStatusOfError(failure.code);
  }
}

/** Declares all commands. Reads and writes nothing until a command runs. */
export function buildProgram(
  { terminal, release }: Pick<Surroundings, 'terminal' | 'release'>,
  run: RunInSession,
): Command {
  const { stdout, stderr } = terminal;
  const program = new Command('lifeboat')
    .description('Back up etcd, and restore a whole cluster from one snapshot.')
    .version(release, '-V, --version', 'print the version')
    .helpOption('-h, --help', 'show this help')
    .helpCommand('help [command]', 'Show the help of a command')
    .option(
      '--socket <path>',
      'control socket of the agent (default: from --config, then LIFEBOAT_SOCKET, then /run/etcd-lifeboat/control.sock)',
    )
    .option(
      '--config <file>',
      'configuration file (default: LIFEBOAT_CONFIG, then /etc/etcd-lifeboat/config.yaml)',
    )
    .addOption(new Option('-o, --output <format>', 'output format').choices(['text', 'json']).default('text'))
    .option('--verbose', 'show all details of plans, results, status and failures')
    .addHelpText('after', EXIT_STATUS_HELP)
    .configureHelp({ showGlobalOptions: true, subcommandTerm: (command) => command.name(), formatHelp })
    .configureOutput({
      writeOut: (text) => {
        stdout.write(printableLines(helpLines(text, stdout)));
      },
      writeErr: (text) => {
        stderr.write(printableLines(helpLines(text, stderr)));
      },
      // Commander would break a line inside a command, so `helpLines` wraps.
      getOutHelpWidth: () => Infinity,
      getErrHelpWidth: () => Infinity,
      // printFailure prints errors in the requested format.
      outputError: () => undefined,
    })
    .exitOverride();
  addAgentCommand(program, run);
  addStatusCommand(program, run);
  addDoctorCommand(program, run);
  addHeartbeatCommand(program, run);
  addSnapshotCommands(program, run);
  addChangesCommand(program, run);
  addRestoreCommands(program, run);
  addMemberCommands(program, run);
  addHistoryCommands(program, run);
  addAuditCommands(program, run);
  addConfigCommand(program, run);
  addSetupCommands(program, run);
  addInstallCommands(program, run);
  addCompletionCommand(program, run);
  addIdsCommand(program, run);
  addExamples(program);
  return program;
}

/** Reports whether the command line names a group, such as `snapshot`, without a command. */
function isHelp(error: unknown): boolean {
  return error instanceof CommanderError && error.code === 'commander.help';
}

function usageError(error: CommanderError): AgentError {
  const message = isHelp(error) ? 'missing command' : error.message.replace(/^error: /, '');
  return new AgentError('USAGE', message, { cause: error });
}

function printFailure(error: AgentError, isJson: boolean, session: Session): void {
  const { terminal } = session.surroundings;
  const { code, message, hint, details } = error;
  if (isJson) {
    terminal.stdout.write(printableLines([JSON.stringify({ error: { code, message, hint, details } })]));
    return;
  }
  const stack =
    code === 'INTERNAL' && error.cause instanceof Error ? messageLines(error.cause.stack ?? '') : [];
  terminal.stderr.write(
    printableLines(session.shown([...errorText(error, session.paint), ...stack]), terminal.stderr),
  );
}

/** Reads the raw arguments, because the error to report can be that they cannot be parsed. */
function asksForJson(args: readonly string[]): boolean {
  return args.some(
    (arg, index) =>
      /^(-o=?|--output=)json$/.test(arg) || (arg === 'json' && /^(-o|--output)$/.test(args[index - 1] ?? '')),
  );
}

/** The names in the help for values that are paths, or can be. */
const PATH_NAME = /^(path|files?|directory|snapshots?|before|after)$/;

/**
 * Checks the paths in the options and arguments of a parsed command. Nobody could read such a path in a message, or paste it.
 *
 * @throws {AgentError} `USAGE`
 */
function refuseControlCharacters(command: Command): void {
  const options = command.options.map((option) => ({
    label: option.long ?? option.flags,
    name: /[<[](\w+)/.exec(option.flags)?.[1] ?? '',
    value: command.getOptionValue(option.attributeName()) as unknown,
  }));
  const positional = command.registeredArguments.map((argument, index) => ({
    label: `<${argument.name()}>`,
    name: argument.name(),
    value: command.processedArgs[index] as unknown,
  }));
  for (const { label, name, value } of [...options, ...positional]) {
    if (PATH_NAME.test(name)) for (const path of [value].flat()) requirePlainPath(label, path);
  }
  if (command.parent !== null) refuseControlCharacters(command.parent);
}

/** @throws {AgentError} `USAGE` if `path` is a text with control characters. */
function requirePlainPath(label: string, path: unknown): void {
  if (typeof path !== 'string' || !hasControlCharacters(path)) return;
  throw new AgentError(
    'USAGE',
    `${label} ${JSON.stringify(path)}: a path must not contain control characters`,
  );
}
