import { join } from 'node:path';
import { namesIn } from '../../base/files/directories.ts';

/** The current log file. */
export function auditPath(stateDir: string): string {
  return join(stateDir, 'audit.jsonl');
}

/** A file with the sequence number and hash of the last line. Shows whether lines at the end of the log were removed. */
export function auditHeadPath(stateDir: string): string {
  return join(stateDir, 'audit-head.json');
}

const SEQ_DIGITS = 12;
const FULL_FILE = /^audit-\d{12}[.]jsonl$/;

/** The name for a full log file. Contains the first sequence number, so that the names sort in the order of the lines. */
export function fullAuditPath(stateDir: string, firstSeq: number): string {
  return join(stateDir, `audit-${String(firstSeq).padStart(SEQ_DIGITS, '0')}.jsonl`);
}

/** Returns all log files of a host, oldest first. Throws the file system's error. */
export async function findAuditFiles(stateDir: string): Promise<string[]> {
  const names = await namesIn(stateDir);
  const full = names.filter((name) => FULL_FILE.test(name)).sort();
  return [...full, ...names.filter((name) => name === 'audit.jsonl')].map((name) => join(stateDir, name));
}
