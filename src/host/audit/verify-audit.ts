import type { AuditHead } from '../../formats/host/audit-record.ts';
import { ChainCheck, type AuditFinding } from './chain-check.ts';
import { readAudit } from './read-audit.ts';

/** The result of a verification. */
export interface AuditVerdict {
  readonly ok: boolean;
  readonly files: readonly string[];
  readonly lines: number;
  /** Number of incomplete lines from crashes that the next line documents. */
  readonly tornLines: number;
  readonly first?: Pick<AuditHead, 'seq' | 'at'>;
  /** The last line. Keep it on another host: any change before this line also changes its hash. */
  readonly head?: AuditHead;
  /** The first 100 findings. */
  readonly findings: readonly AuditFinding[];
  readonly findingCount: number;
}

interface VerifyAuditOptions {
  /** Oldest first. */
  readonly files: readonly string[];
  /** Lines that the log must contain, from another source. */
  readonly expected: readonly Pick<AuditHead, 'seq' | 'sha256'>[];
  /** The first file must start with line number 1. */
  readonly fromTheFirst: boolean;
}

/** Verifies the files as one chain. Changes are reported as findings. Throws only the file system's error. */
export async function verifyAudit({
  files,
  expected,
  fromTheFirst,
}: VerifyAuditOptions): Promise<AuditVerdict> {
  const check = new ChainCheck(expected);
  let first: AuditHead | undefined;
  for await (const record of readAudit(files, check)) {
    if (first === undefined && fromTheFirst && record.seq !== 1) {
      const [before, are] = record.seq === 2 ? ['number 1', 'is'] : [`numbers 1 to ${record.seq - 1}`, 'are'];
      check.report(`has number ${record.seq}: ${before} ${are} missing`);
    }
    first ??= record;
  }
  check.end({ mayBeTorn: false });
  const { findings, findingCount, lineCount, tornCount, last } = check;
  return {
    ok: findingCount === 0,
    files,
    lines: lineCount,
    tornLines: tornCount,
    ...(first === undefined ? {} : { first: { seq: first.seq, at: first.at } }),
    ...(last === undefined ? {} : { head: { seq: last.seq, at: last.at, sha256: last.sha256 } }),
    findings,
    findingCount,
  };
}
