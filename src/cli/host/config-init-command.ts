import { Option, type Command } from 'commander';
import { chmod, chown, mkdir } from 'node:fs/promises';
import { dirname, resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { idOfGroup } from '../../host/discovery/programs/user-names.ts';
import type { RunInSession, Session } from '../session.ts';
import { interruptedBy } from '../stop-signals.ts';
import { verbatim } from '../terminal/printable.ts';
import type { ConfigInitInput, FirstConfig } from './config-init.ts';
import { configPathFor } from './config-path.ts';

interface InitOptions {
  readonly pid?: string;
  readonly unit?: string;
  readonly manifest?: string;
  readonly container?: string;
  readonly name?: string;
  readonly supervisor?: 'systemd' | 'process' | 'none';
  readonly systemctl?: string;
  /** `true` without a path. */
  readonly write?: string | true;
  readonly force?: boolean;
}

/** `lifeboat config init` */
export function addConfigInitCommand(config: Command, run: RunInSession): void {
  config
    .command('init')
    .description('Create a configuration from the etcd on this host, and print or write it')
    .option('--pid <pid>', 'process ID of the etcd, if several run')
    .option('--unit <unit>', 'systemd unit of the etcd; it may be stopped')
    .option('--manifest <file>', 'manifest of the static pod of the etcd; it may be stopped')
    .option('--container <name>', 'container of the etcd; it may be stopped')
    .option('--name <name>', 'name of the agent (default: the host name in the peer URL)')
    .addOption(
      new Option(
        '--supervisor <kind>',
        'what starts and stops etcd (default: its unit, static pod or container)',
      ).choices(['systemd', 'process', 'none']),
    )
    .option('--systemctl <path>', 'path of the systemctl program')
    .option('--write [path]', 'write the file (default path: the one of --config)')
    .option('--force', 'with --write: replace an existing file')
    .action((options: InitOptions, command: Command) => run(command, (session) => init(session, options)));
}

async function init(session: Session, options: InitOptions): Promise<number> {
  const input = inputOf(options, session.surroundings.workingDirectory);
  using stop = interruptedBy(['SIGTERM', 'SIGINT'], session.surroundings.signals, () => {
    session.surroundings.endNow(1);
  });
  const made = await loadAndMake({ ...input, programFile: session.surroundings.programFile }, stop.signal);
  session.note(notes(made));
  if (options.write === undefined) {
    if (session.isJson) session.printJson(document(made));
    else session.printText(verbatim(made.yaml.trimEnd().split('\n')));
    return 0;
  }
  const path = pathFor(options.write, session, made);
  const mode = await writeConfig({
    path,
    text: made.yaml,
    force: options.force === true,
    owner: made.etcd.container === undefined ? made.etcd.owner : undefined,
  });
  session.print({ ...document(made), file: path }, () => [`wrote ${path} (${mode})`]);
  session.note(['next: lifeboat init']);
  return 0;
}

/** Imports the etcd client on demand. A separate function for the reason given in agent.ts. */
async function loadAndMake(input: ConfigInitInput, signal: AbortSignal): Promise<FirstConfig> {
  const { makeFirstConfig } = await import('./config-init.ts');
  return await makeFirstConfig(input, 'config.yaml', signal);
}

function inputOf(options: InitOptions, workingDirectory: string): ConfigInitInput {
  requireConsistent(options);
  requireOnlyContainer(options);
  const { pid, unit, manifest, container, name, supervisor, systemctl } = options;
  return {
    target: {
      ...(pid === undefined ? {} : { pid: Number(pid) }),
      ...(unit === undefined ? {} : { unit }),
      ...(container === undefined ? {} : { container }),
      ...(manifest === undefined ? {} : { manifest: resolve(workingDirectory, manifest) }),
    },
    ...(name === undefined ? {} : { agentName: name }),
    ...(supervisor === undefined ? {} : { supervisor }),
    ...(systemctl === undefined ? {} : { systemctl }),
  };
}

function requireOnlyContainer({ container, pid, manifest }: InitOptions): void {
  if (container !== undefined && (pid ?? manifest) !== undefined)
    throw new AgentError('USAGE', 'give --container without --pid and --manifest');
}

function requireConsistent({ pid, unit, manifest, force, write }: InitOptions): void {
  if (pid !== undefined && !/^[1-9]\d{0,9}$/.test(pid)) {
    throw new AgentError('USAGE', `--pid ${pid}: must be a process ID`);
  }
  if (pid !== undefined && unit !== undefined) {
    throw new AgentError('USAGE', 'give either --pid or --unit, not both');
  }
  if (manifest !== undefined && (pid ?? unit) !== undefined)
    throw new AgentError('USAGE', 'give --manifest without --pid and --unit');
  if (force === true && write === undefined) throw new AgentError('USAGE', '--force requires --write');
}

function pathFor(write: string | true, session: Session, { etcd }: FirstConfig): string {
  const { workingDirectory } = session.surroundings;
  if (write !== true) return resolve(workingDirectory, write);
  return configPathFor(resolve(workingDirectory, session.configFile), etcd.unit);
}

function notes({ found, unknown, draft, problems }: FirstConfig): string[] {
  return [
    ...found.map((line) => `found    ${line}`),
    ...unknown.map((line) => `unknown  ${line}`),
    ...draft.open.map(({ key, why }) => `to do    ${key}: ${why}`),
    ...problems.map((line) => `missing  ${line.replace(/^\S+:\d+:\d+ /, '')}`),
  ];
}

function document({ yaml, found, unknown, draft, problems, etcd }: FirstConfig) {
  return {
    yaml,
    valid: problems.length === 0,
    problems,
    open: draft.open,
    found,
    unknown,
    ...(etcd.pid === undefined ? {} : { pid: etcd.pid }),
    ...(etcd.unit === undefined ? {} : { unit: etcd.unit }),
    ...(etcd.staticPod === undefined ? {} : { manifest: etcd.staticPod.manifest }),
    sources: etcd.settings.sources,
  };
}

interface WriteConfig {
  readonly path: string;
  readonly text: string;
  /** Replace an existing file. */
  readonly force: boolean;
  /** `user:group` of etcd. The agent runs as the same user and must be able to read the file. */
  readonly owner: string | undefined;
}

/**
 * Writes a configuration file atomically. Its mode is 0600, or 0640 with etcd's group when root writes it.
 *
 * @returns Mode and group, for the output.
 * @throws {AgentError} `EXPORT_TARGET_EXISTS` when `path` exists; `FILE_UNREADABLE` when it cannot be written.
 */
async function writeConfig({ path, text, force, owner }: WriteConfig): Promise<string> {
  try {
    if (!force && (await pathExists(path))) {
      throw new AgentError('EXPORT_TARGET_EXISTS', `${path} exists; use --force to replace it`);
    }
    await mkdir(dirname(path), { recursive: true, mode: 0o755 });
    await writeTextDurably(path, text);
    return await openToGroup(path, owner);
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('FILE_UNREADABLE', `cannot write ${path}: ${messageOf(cause)}`, { cause });
  }
}

async function openToGroup(path: string, owner: string | undefined): Promise<string> {
  const group = process.getuid?.() === 0 ? owner?.split(':')[1] : undefined;
  const groupId = group === undefined ? undefined : await idOfGroup(group);
  if (group === undefined || groupId === undefined || groupId === 0) return 'mode 0600';
  await chown(path, 0, groupId);
  await chmod(path, 0o640);
  return `mode 0640, root:${group}`;
}
