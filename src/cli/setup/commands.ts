import { resolve } from 'node:path';
import type { Command } from 'commander';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { decodeInput, MAX_SECRET_BYTES, readInputText } from '../../base/files/input-file.ts';
import { addKitCommands } from '../kit/commands.ts';
import type { RunInSession, Session } from '../session.ts';
import { withStop } from '../stop-signals.ts';
import { askForSecret } from '../terminal/confirm.ts';
import { givenAddress } from '../terminal/option-values.ts';
import type { InviteOptions } from './invite.ts';
import type { setUpHost, SetupOptions } from './set-up-host.ts';

/** `lifeboat init`, `join`, `invite` and `kit` */
export function addSetupCommands(program: Command, run: RunInSession): void {
  withSetupOptions(program.command('init'))
    .option('--ca <file>', 'CA of your certificates between agents; requires --cert and --key')
    .option('--cert <file>', 'certificate of this host')
    .option('--key <file>', 'key of this certificate')
    .option('--offsite <place>', 'store copies in s3://BUCKET/PREFIX, or in a mounted /DIRECTORY')
    .option(
      '--encrypt-to <key>',
      'public key of age for the copies; repeat it for a second key',
      (key: string, others: readonly string[] | undefined) => [...(others ?? []), key],
    )
    .option('--s3-endpoint <url>', 'URL of an S3-compatible server (default: AWS)')
    .option('--s3-region <region>', 'region of the bucket')
    .option('--s3-ca <file>', 'CA of the certificate of this server')
    .option('--recover <file>', 'read the off-site copies of lost hosts, with their recovery file')
    .option('--read-only', 'with --recover: never write to the store, for staging or practice')
    .description('Set up the agent on this host: configuration, service and first snapshot')
    .action((options: SetupOptions, command: Command) =>
      run(command, (session) => withStop(session, (signal) => loadAndSetUp(session, options, signal))),
    );
  withSetupOptions(program.command('join'))
    .argument('<address>', 'host:port of an agent of the cluster')
    .argument(
      '[token]',
      'token from `lifeboat init` or `lifeboat invite`; better leave it out, and give it at the prompt or on standard input',
    )
    .option('--token-file <file>', 'read the token from this file')
    .description('Set up the agent on this host, and connect it to the agents of its cluster')
    .action((address: string, token: string | undefined, options: JoinOptions, command: Command) => {
      // Replaces the arguments in the process list, where every user of the host could read the token.
      if (token !== undefined) process.title = 'lifeboat';
      return run(command, (session) => joinAgents(session, givenAddress(address), token, options));
    });
  program
    .command('invite')
    .argument('[name]', 'agent that may join (default: each host that needs it)')
    .option('--replace-key', 'accept a new key for this agent, or for all that are not connected')
    .option('--from <address>', 'IP address from which the agent joins, if its member has another')
    .description('Print the command with which a new or reinstalled host joins')
    .action((name: string | undefined, options: InviteOptions, command: Command) =>
      run(command, (session) => withStop(session, (signal) => loadAndInvite(session, name, options, signal))),
    );
  addKitCommands(program, run);
}

interface JoinOptions extends SetupOptions {
  readonly tokenFile?: string;
}

async function joinAgents(
  session: Session,
  address: string,
  given: string | undefined,
  { tokenFile, ...options }: JoinOptions,
): Promise<number> {
  if (given !== undefined && tokenFile !== undefined)
    throw new AgentError('USAGE', 'give either a token or --token-file, not both');
  const invitation = { address, token: given ?? (await readToken(session, tokenFile)) };
  return await withStop(session, (signal) =>
    loadAndSetUp(session, { ...options, isJoin: true, invitation }, signal),
  );
}

function withSetupOptions(command: Command): Command {
  return command
    .option('--unit <unit>', 'systemd unit of the etcd, if several run; it may be stopped')
    .option('--manifest <file>', 'manifest of the static pod of the etcd, if several run')
    .option('--container <name>', 'container of the etcd, if several run; it may be stopped')
    .option('--backups-only', 'never stop or start etcd; a restore of the cluster is then by hand')
    .option('--name <name>', 'name of the agent (default: the host name in the peer URL)')
    .option('--s3-credentials <file>', 'credentials of the bucket, as in ~/.aws/credentials')
    .option('--yes', 'do not prompt')
    .option('--dry-run', 'show the changes without making them');
}

/** Imports the code on demand, so that other commands start fast. */
async function loadAndSetUp(
  session: Session,
  options: Parameters<typeof setUpHost>[1],
  signal: AbortSignal,
): Promise<number> {
  const { setUpHost: setUp } = await import('./set-up-host.ts');
  return await setUp(session, options, signal);
}

async function loadAndInvite(
  session: Session,
  name: string | undefined,
  options: InviteOptions,
  signal: AbortSignal,
): Promise<number> {
  const { invite } = await import('./invite.ts');
  return await invite(session, name, options, signal);
}

/**
 * Reads the token of `lifeboat join` from a file, a prompt or the standard input.
 *
 * @throws {AgentError} `USAGE` without a token; `FILE_UNREADABLE`; `CANCELLED`.
 */
async function readToken(session: Session, file: string | undefined): Promise<string> {
  const text = file === undefined || file === '-' ? await fromInput(session) : await fromFile(session, file);
  // People also copy the word in front of it.
  const token = text.trim().replace(/^token:\s*/i, '');
  if (token !== '') return token;
  throw new AgentError(
    'USAGE',
    `${file ?? 'the input'} has no token. Give it at the prompt, on standard input, or with --token-file`,
  );
}

async function fromFile({ surroundings }: Session, file: string): Promise<string> {
  return await readInputText(resolve(surroundings.workingDirectory, file), MAX_SECRET_BYTES).catch(
    (cause: unknown) => {
      throw new AgentError('FILE_UNREADABLE', `--token-file: ${messageOf(cause)}`, { cause });
    },
  );
}

async function fromInput(session: Session): Promise<string> {
  const { stdin } = session.surroundings.terminal;
  if (stdin.isTTY === true) return await askForSecret(session, 'Paste the token:');
  let bytes = Buffer.alloc(0);
  for await (const chunk of stdin as AsyncIterable<Buffer>) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length > MAX_SECRET_BYTES) throw new AgentError('USAGE', 'the input is too long for a token');
  }
  return decodeInput(bytes);
}
