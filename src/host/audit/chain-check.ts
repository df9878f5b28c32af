import { createHash, type Hash } from 'node:crypto';
import type { AuditHead, AuditRecord } from '../../formats/host/audit-record.ts';
import { BEGINNING, readLine, type ReadLine, type RawLine } from './audit-line.ts';

/** A place where the log differs from what the agent wrote. */
export interface AuditFinding {
  readonly file: string;
  /** Line number in the file, from 1. */
  readonly line: number;
  readonly message: string;
}

/** Bytes that are not a complete record. */
interface Gap {
  readonly line: number;
  readonly hash: Hash;
  sizeBytes: number;
  isTerminated: boolean;
}

/** An incomplete line at the end of a file, from a crash. */
export interface TornEnd {
  readonly line: number;
  /** Includes the line end, as `sha256` does. */
  readonly sizeBytes: number;
  readonly sha256: string;
  /** True if the incomplete line already has a line end. */
  readonly isTerminated: boolean;
}

/** More findings are only counted. */
const MAX_FINDINGS = 100;

/** Verifies a chain line by line, over several files. Pure, with constant memory. */
export class ChainCheck {
  readonly findings: AuditFinding[] = [];
  findingCount = 0;
  lineCount = 0;
  tornCount = 0;
  first: AuditRecord | undefined;
  last: AuditRecord | undefined;
  #file = '';
  #line = 0;
  #gap: Gap | undefined;
  #lacksLineEnd = false;
  readonly #expected: Map<number, string>;

  /** @param expected - Lines that the log must contain: sequence numbers and hashes from another source. */
  constructor(expected: readonly Pick<AuditHead, 'seq' | 'sha256'>[] = []) {
    this.#expected = new Map(expected.map(({ seq, sha256 }) => [seq, sha256]));
  }

  /** Starts the next file. */
  enter(file: string): void {
    this.#closeGap();
    this.#file = file;
    this.#line = 0;
  }

  /** @returns The record, also if it does not match the chain. `undefined` if the line is not a record. */
  add(raw: RawLine): AuditRecord | undefined {
    if (!raw.isContinued) this.#line += 1;
    const read = raw.isContinued ? undefined : readLine(raw.bytes.toString('utf8'));
    // A crash can cut off only the line end. The record is then complete.
    this.#lacksLineEnd = !raw.isTerminated && read?.problem === undefined;
    if (read === undefined || (!raw.isTerminated && read.problem !== undefined)) {
      this.#widenGap(raw);
      return undefined;
    }
    this.#follow(read);
    return read.record;
  }

  /** Adds a finding about the last line. */
  report(message: string): void {
    this.#find(this.#line, message);
  }

  /** The incomplete line after the last record. */
  get tornEnd(): TornEnd | undefined {
    const gap = this.#gap;
    if (gap === undefined) return undefined;
    const { line, sizeBytes, isTerminated } = gap;
    const lackingBytes = isTerminated ? 0 : 1;
    return { line, isTerminated, sizeBytes: sizeBytes + lackingBytes, sha256: digestOf(gap) };
  }

  /** True if the last record is complete, but its line end is missing. */
  get lacksLineEnd(): boolean {
    return this.#lacksLineEnd && this.#gap === undefined;
  }

  /** The current file. */
  get file(): string {
    return this.#file;
  }

  /**
   * Call once after the last line.
   *
   * @param mayBeTorn - Do not report an incomplete last line, because the caller will document it in the log.
   */
  end({ mayBeTorn }: { readonly mayBeTorn: boolean }): void {
    if (mayBeTorn) this.#gap = undefined;
    this.#closeGap('is incomplete, probably after a crash. The agent documents this with its next line');
    for (const [seq, sha256] of this.#expected) {
      this.#find(this.#line, `number ${seq} with SHA-256 ${sha256} is missing: ${this.#range()}`);
    }
  }

  #range(): string {
    const { first, last } = this;
    return first === undefined || last === undefined
      ? 'the log is empty'
      : `the log contains numbers ${first.seq} to ${last.seq}`;
  }

  #follow({ record, problem }: ReadLine): void {
    const isNoted = this.#matchGap(record);
    if (problem !== undefined) this.#find(this.#line, problem);
    else if (!isNoted) this.#find(this.#line, 'documents an incomplete line, but there is none before it');
    this.#compareWithBefore(record);
    this.#compareWithExpected(record);
    this.first ??= record;
    this.last = record;
    this.lineCount += 1;
  }

  /** @returns False if the record documents an incomplete line that does not exist. */
  #matchGap({ event }: AuditRecord): boolean {
    const gap = this.#gap;
    if (event.event !== 'torn-line') {
      this.#closeGap();
      return true;
    }
    if (gap === undefined) return false;
    if (event['sizeBytes'] !== gap.sizeBytes || event['sha256'] !== digestOf(gap)) this.#closeGap();
    else this.tornCount += 1;
    this.#gap = undefined;
    return true;
  }

  #compareWithBefore({ seq, previous }: AuditRecord): void {
    const { last } = this;
    if (last === undefined) {
      if (seq === 1 && previous !== BEGINNING.sha256)
        this.#find(this.#line, 'has number 1, but refers to an earlier line');
      return;
    }
    if (seq > last.seq + 1) {
      const missing =
        seq === last.seq + 2 ? `number ${seq - 1} is` : `numbers ${last.seq + 1} to ${seq - 1} are`;
      this.#find(this.#line, `has number ${seq} after ${last.seq}: ${missing} missing`);
    } else if (seq <= last.seq) {
      this.#find(this.#line, `has number ${seq} after ${last.seq}`);
    } else if (previous !== last.sha256) {
      this.#find(
        this.#line,
        `does not match the line before it, which has SHA-256 ${last.sha256}, expected ${previous}`,
      );
    }
  }

  #compareWithExpected({ seq, sha256 }: AuditRecord): void {
    const expected = this.#expected.get(seq);
    if (expected === undefined) return;
    this.#expected.delete(seq);
    if (expected !== sha256) {
      this.#find(this.#line, `has number ${seq} and SHA-256 ${sha256}, expected ${expected}`);
    }
  }

  #widenGap({ bytes, isTerminated }: RawLine): void {
    const gap = (this.#gap ??= {
      line: this.#line,
      hash: createHash('sha256'),
      sizeBytes: 0,
      isTerminated,
    });
    gap.hash.update(bytes);
    if (isTerminated) gap.hash.update('\n');
    gap.sizeBytes += bytes.length + (isTerminated ? 1 : 0);
    gap.isTerminated = isTerminated;
  }

  /** Reports the gap, because no record documents it. */
  #closeGap(message = 'is not a line of an audit log'): void {
    const gap = this.#gap;
    if (gap === undefined) return;
    this.#gap = undefined;
    this.#find(gap.line, `${message} (${gap.sizeBytes} bytes)`);
  }

  #find(line: number, message: string): void {
    this.findingCount += 1;
    if (this.findings.length < MAX_FINDINGS) this.findings.push({ file: this.#file, line, message });
  }
}

/** The hash includes the line end that the agent adds after an incomplete line. */
function digestOf({ hash, isTerminated }: Gap): string {
  const whole = hash.copy();
  return (isTerminated ? whole : whole.update('\n')).digest('hex');
}
