import { createReadStream } from 'node:fs';
import { jsonIfValid, writtenByNewer } from '../../base/encodings/stored-json.ts';
import { asWritten } from '../../formats/earlier-releases/as-written.ts';
import { canonicalJson, canonicalSha256 } from '../../formats/fields/canonical-json.ts';
import {
  AUDIT_VERSION,
  auditRecord,
  type AuditHead,
  type AuditRecord,
} from '../../formats/host/audit-record.ts';

/** The predecessor of the first line. */
export const BEGINNING: Pick<AuditHead, 'seq' | 'sha256'> = { seq: 0, sha256: '0'.repeat(64) };

/** Much longer than any event. The agent never writes a longer line. */
const MAX_LINE_BYTES = 1024 * 1024;

/** Creates the record that follows `before`. The event must not contain `undefined`, because JSON cannot represent it. */
export function sealRecord(
  before: Pick<AuditHead, 'seq' | 'sha256'>,
  at: string,
  event: AuditRecord['event'],
): AuditRecord {
  const body = { version: AUDIT_VERSION, seq: before.seq + 1, at, previous: before.sha256, event };
  return { ...body, sha256: canonicalSha256(body) };
}

/** Returns the line without a line end. */
export function auditLineOf(record: AuditRecord): string {
  return canonicalJson(record);
}

export interface ReadLine {
  readonly record: AuditRecord;
  /** Why the agent cannot have written this line. */
  readonly problem?: string;
}

/** @returns `undefined` if the text is not an audit record. */
export function readLine(text: string): ReadLine | undefined {
  const parsed = auditRecord.safeParse(jsonIfValid(text));
  if (!parsed.success) return undefined;
  const record = parsed.data;
  const written = asWritten(record);
  if (record.version > AUDIT_VERSION)
    return { record, problem: `was ${writtenByNewer(record.version, written)}` };
  const { sha256, ...body } = written;
  const actual = canonicalSha256(body);
  if (actual !== sha256)
    return { record, problem: `was changed: its SHA-256 is ${actual}, expected ${sha256}` };
  if (auditLineOf(record) !== text)
    return { record, problem: 'was changed: its format differs from the format that the agent writes' };
  return { record };
}

/** A line of the file, or a part of a very long line. */
export interface RawLine {
  readonly bytes: Buffer;
  /** True if a line end follows. False at the end of the file and inside a very long line. */
  readonly isTerminated: boolean;
  /** True if this part does not start at the beginning of a line. */
  readonly isContinued: boolean;
}

const LINE_END = 0x0a;

/** Reads the lines of a file, in parts of about 1 MiB at most. Throws the file system's error. */
export async function* readRawLines(path: string): AsyncGenerator<RawLine> {
  let rest: Buffer = Buffer.alloc(0);
  let isContinued = false;
  for await (const chunk of createReadStream(path) as AsyncIterable<Buffer>) {
    rest = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    for (let end = rest.indexOf(LINE_END); end !== -1; end = rest.indexOf(LINE_END)) {
      yield { bytes: rest.subarray(0, end), isTerminated: true, isContinued };
      isContinued = false;
      rest = rest.subarray(end + 1);
    }
    if (rest.length <= MAX_LINE_BYTES) continue;
    yield { bytes: rest, isTerminated: false, isContinued };
    isContinued = true;
    rest = Buffer.alloc(0);
  }
  if (rest.length > 0) yield { bytes: rest, isTerminated: false, isContinued };
}
