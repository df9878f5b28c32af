import { crc32 } from 'node:zlib';
import { parseStoredJson } from '../../../base/encodings/stored-json.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatTooNew } from '../../../base/files/state-file.ts';
import { journalLine, type JournalEntry } from '../../../formats/recovery/journal.ts';

/** Fills the unused part of the file. A line never starts with this byte. */
export const EMPTY = 0x00;
const LINE_END = 0x0a;
const CHECKSUM_LENGTH = 8;

/** Returns the line for entries that are appended together: `crc32 [entry, …]`. */
export function lineOf(entries: readonly JournalEntry[]): string {
  const json = JSON.stringify(entries);
  return `${checksum(json)} ${json}\n`;
}

function checksum(json: string): string {
  return crc32(json).toString(16).padStart(CHECKSUM_LENGTH, '0');
}

/**
 * Returns the entries of a journal and the offset of the next line. Ignores an incomplete last
 * line.
 *
 * @throws {AgentError} `JOURNAL_DAMAGED` if an earlier line does not match its checksum, or has
 *   another shape. `FORMAT_TOO_NEW`.
 */
export function parseLines(bytes: Buffer, path: string): { entries: JournalEntry[]; endBytes: number } {
  const entries: JournalEntry[] = [];
  let endBytes = 0;
  let lineNumber = 1;
  for (let next = bytes.indexOf(LINE_END); next !== -1; next = bytes.indexOf(LINE_END, endBytes)) {
    const json = validJson(bytes.subarray(endBytes, next));
    if (json === undefined) break;
    entries.push(...entriesOf(json, path, lineNumber));
    endBytes = next + 1;
    lineNumber += 1;
  }
  // Each line is synced before the next one is written, so a crash can damage only the last line. A
  // valid line after the damaged one means that something else damaged the file.
  if (hasValidLine(bytes, endBytes)) {
    throw new AgentError('JOURNAL_DAMAGED', `${path}: line ${lineNumber} does not match its checksum`, {
      details: { path },
    });
  }
  return { entries, endBytes };
}

/** Returns the JSON of a line, or `undefined` if the checksum does not match. */
function validJson(line: Buffer): string | undefined {
  const text = line.toString('utf8');
  const json = text.slice(CHECKSUM_LENGTH + 1);
  return text.slice(0, CHECKSUM_LENGTH) === checksum(json) ? json : undefined;
}

/** Reports whether a valid line follows `fromBytes`. Skips zeros in front of a line. */
function hasValidLine(bytes: Buffer, fromBytes: number): boolean {
  let start = fromBytes;
  for (let next = bytes.indexOf(LINE_END, start); next !== -1; next = bytes.indexOf(LINE_END, start)) {
    const line = bytes.subarray(start, next);
    if (validJson(line.subarray(line.lastIndexOf(EMPTY) + 1)) !== undefined) return true;
    start = next + 1;
  }
  return false;
}

function entriesOf(json: string, path: string, line: number): JournalEntry[] {
  const found = parseStoredJson(json, journalLine, 'journal');
  if (found.state === 'read') return found.value;
  if (found.state === 'newer') throw formatTooNew(path, found.problem);
  throw new AgentError(
    'JOURNAL_DAMAGED',
    `${path}: this release cannot read line ${line}: ${found.problem}`,
    { details: { path } },
  );
}

/**
 * Returns the `opened` entry of a damaged journal, or `undefined` if the first line is damaged too.
 */
export function parseOpening(bytes: Buffer): Extract<JournalEntry, { type: 'opened' }> | undefined {
  const json = validJson(bytes.subarray(0, Math.max(0, bytes.indexOf(LINE_END))));
  const line = parseStoredJson(json ?? '', journalLine);
  const first = line.state === 'read' ? line.value[0] : undefined;
  return first?.type === 'opened' ? first : undefined;
}
