import type { Stats } from 'node:fs';
import { realpath, stat } from 'node:fs/promises';
import { basename, dirname, isAbsolute } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { fileFingerprint } from '../../../base/files/file-fingerprint.ts';
import { runCommand, type CommandOptions, type CommandResult } from '../../../base/processes/run-command.ts';
import { commandAs, userOfProgram } from './other-user.ts';
import { readScript } from './passes-arguments.ts';

/** Groups below this ID are created with the system, and only administrators are in them (Debian policy, 9.2.2). */
const FIRST_ORDINARY_GROUP = 100;

/**
 * Runs a program that this host's etcd configuration names, for example for its version. As root, runs it with the rights
 * of the user who can change it, so that this user gains nothing.
 *
 * @throws {AgentError} `PROGRAM_WRITABLE` if other users can change the program, which then does not run; the errors of
 *   `runCommand`.
 */
export async function runProgram(
  program: string,
  args: readonly string[],
  options: CommandOptions,
): Promise<CommandResult> {
  const as = isAbsolute(program) ? await userWhoCanChange(program) : undefined;
  const key = args.at(-1) === '--version' ? await keyOfAnswer(program, args) : undefined;
  const known = key === undefined ? undefined : versionAnswers.get(key);
  if (known !== undefined) return known;
  const [file = '', ...words] = commandAs(userOfProgram(program), [program, ...args]);
  const result = await runCommand(file, words, { ...options, ...(as === undefined ? {} : { as }) });
  if (key === undefined || result.exitStatus !== 0) return result;
  if (versionAnswers.size >= MAX_ANSWERS) versionAnswers.clear();
  versionAnswers.set(key, result);
  return result;
}

/**
 * The answers to `etcd --version`. Without them, each status and each check of a restore would
 * start etcd twice.
 */
const versionAnswers = new Map<string, CommandResult>();
const MAX_ANSWERS = 16;

/**
 * Returns a text that changes with the file of etcd and with the arguments. Returns `undefined` for
 * a script or a launcher, such as that of snap, because its answer depends on other files.
 */
async function keyOfAnswer(program: string, args: readonly string[]): Promise<string | undefined> {
  if (!isAbsolute(program)) return undefined;
  try {
    const path = await realpath(program);
    if (basename(path) !== 'etcd' || (await readScript(path)) !== undefined) return undefined;
    const stats = await stat(path, { bigint: true });
    return JSON.stringify([fileFingerprint(stats), String(stats.ctimeNs), args]);
  } catch {
    // The command fails with a better message.
    return undefined;
  }
}

/** Returns `undefined` if only root and this user can change the program. */
async function userWhoCanChange(program: string): Promise<CommandOptions['as']> {
  const own = process.geteuid?.();
  const owners = new Map<number, { readonly uid: number; readonly gid: number }>();
  for (const path of await pathsTo(program)) {
    const { uid, gid, mode } = await stat(path);
    if (canOthersWrite({ uid, gid, mode }))
      throw writable(program, `${path} has mode ${(mode & 0o7777).toString(8).padStart(4, '0')}`);
    if (uid !== 0 && uid !== own) owners.set(uid, { uid, gid });
  }
  const [owner, other] = owners.values();
  if (owner === undefined || (own === 0 && other === undefined)) return owner;
  throw writable(program, `it belongs to user ${[...owners.keys()].join(' and ')}`);
}

/** Reports whether users other than the owner can change a file, or replace files in a directory. */
function canOthersWrite({ uid, gid, mode }: Pick<Stats, 'uid' | 'gid' | 'mode'>): boolean {
  // With the sticky bit, as in /tmp, only the owner of a file can replace it.
  if ((mode & 0o1000) !== 0) return false;
  const isOrdinaryGroup = gid >= FIRST_ORDINARY_GROUP && gid !== uid;
  return (mode & 0o002) !== 0 || ((mode & 0o020) !== 0 && isOrdinaryGroup);
}

/** Returns the program and all directories above it, also those of a link's target. */
async function pathsTo(program: string): Promise<Set<string>> {
  const paths = new Set<string>();
  try {
    for (let path of [program, await realpath(program)]) {
      for (; !paths.has(path); path = dirname(path)) paths.add(path);
    }
    return paths;
  } catch {
    // The caller's command fails with a better message.
    return new Set();
  }
}

function writable(program: string, why: string): AgentError {
  return new AgentError(
    'PROGRAM_WRITABLE',
    `${program} was not run, because other users can change it: ${why}`,
  );
}
