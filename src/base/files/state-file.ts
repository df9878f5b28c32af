import { link, rm } from 'node:fs/promises';
import {
  parseStoredJson,
  type Schema,
  type StoredText,
  type UnusableText,
} from '../encodings/stored-json.ts';
import { AgentError, messageOf, systemCodeOf } from '../errors/agent-error.ts';
import { atPath } from '../errors/file-system-error.ts';
import { shellWord } from '../text/shell-word.ts';
import { formatBytes } from '../text/units.ts';
import { renameDurably } from './durable-file.ts';
import { sizeOf } from './if-present.ts';
import { readUpTo, withoutByteOrderMark } from './input-file.ts';

/** Far more than the agent writes. */
const MAX_BYTES = 16 << 20;

/** What a reader finds. Only `absent` means that there is no such state. */
export type StateFile<T> = { readonly state: 'absent' } | StoredText<T>;

/** The file system refused the read, so the content is unknown. */
interface Unreadable {
  readonly state: 'unreadable';
  readonly problem: string;
  readonly cause: unknown;
}

/** Reads a JSON file that the agent keeps. Changes nothing, and does not throw. */
export async function examineStateFile<T>(
  path: string,
  schema: Schema<T>,
  noun?: string,
): Promise<StateFile<T> | Unreadable> {
  let bytes: Buffer | undefined;
  try {
    bytes = await atPath(path, readUpTo(path, MAX_BYTES));
  } catch (cause) {
    if (systemCodeOf(cause) === 'ENOENT') return { state: 'absent' };
    return { state: 'unreadable', problem: messageOf(cause), cause };
  }
  if (bytes !== undefined) return parseStoredJson(withoutByteOrderMark(bytes).toString(), schema, noun);
  return { state: 'damaged', problem: `the ${noun ?? 'file'} is larger than ${formatBytes(MAX_BYTES)}` };
}

/** Like `examineStateFile`, but throws the file system's error if the file cannot be read. */
export async function readStateFile<T>(
  path: string,
  schema: Schema<T>,
  noun?: string,
): Promise<StateFile<T>> {
  const found = await examineStateFile(path, schema, noun);
  if (found.state === 'unreadable') throw found.cause;
  return found;
}

/**
 * Reads a file that decisions depend on. Returns `undefined` only if the file is absent.
 *
 * @param wayOut - Tells the operator what to do about a damaged file.
 * @throws {AgentError} `STATE_DAMAGED`, `FORMAT_TOO_NEW`. Also throws the file system's error. The file does not change.
 */
export async function requireStateFile<T>(
  path: string,
  schema: Schema<T>,
  wayOut: string,
): Promise<T | undefined> {
  const found = await readStateFile(path, schema);
  if (found.state === 'absent') return undefined;
  if (found.state === 'read') return found.value;
  throw unusableState(path, found, wayOut);
}

/**
 * Reads a file that no decision depends on. Sets it aside if it cannot be used.
 *
 * @returns The value, or the problem for the caller's log, or neither if the file is absent.
 */
export async function readOrSetAside<T>(
  path: string,
  schema: Schema<T>,
): Promise<{ readonly value?: T; readonly problem?: string }> {
  const found = await examineStateFile(path, schema);
  if (found.state === 'absent') return {};
  if (found.state === 'read') return { value: found.value };
  await renameDurably(path, setAsidePathOf(path, found.state));
  return { problem: found.problem };
}

/**
 * Call this before a file is replaced or removed. Keeps content that cannot be used under another name. Uses a hard link, so the
 * file never disappears, and a full disk does not matter.
 */
export async function keepIfUnusable<T>(path: string, schema: Schema<T>): Promise<void> {
  const { state } = await examineStateFile(path, schema);
  if ((state !== 'damaged' && state !== 'newer') || (await sizeOf(path)) === 0) return;
  await rm(setAsidePathOf(path, state), { force: true });
  await link(path, setAsidePathOf(path, state));
}

/** The error for a state file that cannot be used. It names the file and the way out. */
export function unusableState(path: string, { state, problem }: UnusableText, wayOut: string): AgentError {
  if (state === 'newer') return formatTooNew(path, problem);
  return new AgentError('STATE_DAMAGED', `${path}: ${problem}. ${wayOut}`, { details: { path } });
}

/** The error for a file in the state `newer`. */
export function formatTooNew(subject: string, problem: string): AgentError {
  return new AgentError('FORMAT_TOO_NEW', `${subject}: ${problem}`);
}

/** Where a file is kept that cannot be used. The agent never reads it there. */
function setAsidePathOf(path: string, state: StateFile<unknown>['state'] | 'unreadable'): string {
  return `${path}.${state === 'newer' ? 'newer' : 'damaged'}`;
}

/** The command with which the operator sets a damaged file or directory aside, in backticks. It keeps earlier ones. */
export function setAsideCommand(path: string): string {
  return `\`mv -T --backup=numbered ${shellWord(path)} ${shellWord(setAsidePathOf(path, 'damaged'))}\``;
}

/** The way out for a file without which the agent can start. */
export function startWithout(path: string): string {
  return `Run ${setAsideCommand(path)}, then start the agent`;
}

/** The way out for a file whose content all hosts share. */
export function copyFromPeer(path: string): string {
  const word = shellWord(path);
  return `Copy it from a current member of the cluster with \`scp HOST:${word} ${word}\`, then start the agent`;
}
