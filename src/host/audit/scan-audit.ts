import { stat } from 'node:fs/promises';
import { AgentError } from '../../base/errors/agent-error.ts';
import { fileFingerprint } from '../../base/files/file-fingerprint.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import type { AuditHead } from '../../formats/host/audit-record.ts';
import { auditPath, findAuditFiles } from './audit-files.ts';
import { BEGINNING } from './audit-line.ts';
import { AuditTally } from './audit-tally.ts';
import { ChainCheck, type TornEnd } from './chain-check.ts';
import { readAudit, readAuditHead } from './read-audit.ts';

/** The end of the log, where the next line is appended. */
export interface AuditTail {
  /** Fingerprint of `audit.jsonl`. `-` if the file does not exist. */
  readonly fingerprint: string;
  readonly sizeBytes: number;
  /** Sequence number of the first line of `audit.jsonl`. */
  readonly firstSeq: number;
  readonly follows: Pick<AuditHead, 'seq' | 'sha256'>;
  readonly tornEnd?: TornEnd;
  /** The last line is complete, but its line end is missing. */
  readonly lacksLineEnd?: boolean;
}

export interface AuditScan {
  readonly tail: AuditTail;
  readonly tally: AuditTally;
  /** The last line. Absent if the log is empty. */
  readonly head?: AuditHead;
  /** `audit-head.json` contains the last line. */
  readonly isHeadWritten: boolean;
  /** The first problem in the log. Absent if the log is intact. */
  readonly damage?: string;
}

/**
 * Reads the whole log of a host. If lines at the end were removed, the next line still follows the last line that the agent
 * wrote. So the gap remains visible.
 *
 * Throws the file system's error.
 */
export async function scanAudit(stateDir: string): Promise<AuditScan> {
  const path = auditPath(stateDir);
  const named = await headOf(stateDir);
  const check = new ChainCheck(named.head === undefined ? [] : [named.head]);
  const { text: fingerprint, sizeBytes } = await fileStampOf(path);
  const read = await readAll(stateDir, check, named.head);
  const { tornEnd, last, lacksLineEnd } = check;
  check.end({ mayBeTorn: true });
  const head = read.hasNamedLine ? last : named.head;
  const follows = head ?? BEGINNING;
  return {
    tally: read.tally,
    ...headFacts(head, named.head),
    tail: {
      fingerprint,
      sizeBytes,
      firstSeq: read.firstSeq ?? follows.seq + 1,
      follows,
      lacksLineEnd,
      ...(tornEnd === undefined ? {} : { tornEnd }),
    },
    ...damageIn(check, named.problem),
  };
}

interface Reading {
  readonly tally: AuditTally;
  /** The first sequence number in `audit.jsonl`. */
  readonly firstSeq: number | undefined;
  /** The log contains the line from `audit-head.json`. True if that file does not exist. */
  readonly hasNamedLine: boolean;
}

async function readAll(stateDir: string, check: ChainCheck, named: AuditHead | undefined): Promise<Reading> {
  const path = auditPath(stateDir);
  const tally = new AuditTally();
  let firstSeq: number | undefined;
  let hasNamedLine = named === undefined;
  for await (const record of readAudit(await findAuditFiles(stateDir), check)) {
    tally.add(record);
    if (check.file === path) firstSeq ??= record.seq;
    hasNamedLine ||= record.sha256 === named?.sha256;
  }
  return { tally, firstSeq, hasNamedLine };
}

function headFacts(
  head: AuditHead | undefined,
  written: AuditHead | undefined,
): Pick<AuditScan, 'head' | 'isHeadWritten'> {
  const isHeadWritten = head?.sha256 === written?.sha256;
  if (head === undefined) return { isHeadWritten };
  const { seq, at, sha256 } = head;
  return { isHeadWritten, head: { seq, at, sha256 } };
}

/** An invalid head file is reported as damage. The agent can still append lines. */
async function headOf(stateDir: string): Promise<{ head?: AuditHead; problem?: string }> {
  try {
    const head = await readAuditHead(stateDir);
    return head === undefined ? {} : { head };
  } catch (error) {
    if (error instanceof AgentError) return { problem: error.message };
    throw error;
  }
}

function damageIn({ findings, findingCount }: ChainCheck, problem: string | undefined): { damage?: string } {
  const [first] = findings;
  if (problem !== undefined) return { damage: problem };
  if (first === undefined) return {};
  const more = findingCount === 1 ? '' : ` (and ${findingCount - 1} more)`;
  return { damage: `${first.file}: line ${first.line} ${first.message}${more}` };
}

/** The fingerprint and size of an audit log. They differ from the last ones if another program changed the file. */
export async function fileStampOf(path: string): Promise<{ text: string; sizeBytes: number }> {
  const stats = await ifPresent(stat(path, { bigint: true }));
  if (stats === undefined) return { text: '-', sizeBytes: 0 };
  return { text: fileFingerprint(stats), sizeBytes: Number(stats.size) };
}
