import { AgentError } from '../../base/errors/agent-error.ts';
import { formatTooNew, readStateFile } from '../../base/files/state-file.ts';
import { auditHeadFile, type AuditHead, type AuditRecord } from '../../formats/host/audit-record.ts';
import { auditHeadPath } from './audit-files.ts';
import { readRawLines } from './audit-line.ts';
import type { ChainCheck } from './chain-check.ts';

/** Reads the files as one chain, in the given order, and yields each record. Throws the file system's error. */
export async function* readAudit(files: readonly string[], check: ChainCheck): AsyncGenerator<AuditRecord> {
  for (const file of files) {
    check.enter(file);
    for await (const raw of readRawLines(file)) {
      const record = check.add(raw);
      if (record !== undefined) yield record;
    }
  }
}

/**
 * Returns the sequence number and hash of the last line that the agent wrote.
 *
 * @throws {AgentError} `AUDIT_BROKEN` if the file has an invalid format. Also throws the file system's error.
 */
export async function readAuditHead(stateDir: string): Promise<AuditHead | undefined> {
  const path = auditHeadPath(stateDir);
  const found = await readStateFile(path, auditHeadFile);
  if (found.state === 'absent') return undefined;
  if (found.state === 'newer') throw formatTooNew(path, found.problem);
  if (found.state === 'read') {
    const { version: _, ...head } = found.value;
    return head;
  }
  throw new AgentError(
    'AUDIT_BROKEN',
    `${path} is damaged: it does not contain the last line of the audit log`,
    {
      details: { path },
    },
  );
}
