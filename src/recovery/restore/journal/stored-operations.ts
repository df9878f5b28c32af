import { mkdir, readdir, readFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { removeDurably, writeTextDurably } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { keepIfUnusable, readStateFile } from '../../../base/files/state-file.ts';
import { operationId } from '../../../formats/fields/identifiers.ts';
import { releaseRecord, type ReleaseRecord } from '../../../formats/recovery/host-release.ts';
import type { JournalEntry } from '../../../formats/recovery/journal.ts';
import { isClosed } from '../operation/phases.ts';
import { parseOpening } from './journal-lines.ts';
import { Journal } from './journal.ts';
import { ReleasedOperation } from './released-operation.ts';
import { foldJournal, type FoldedJournal } from './replay-journal.ts';
import { UnreadableOperation } from './unreadable-operation.ts';

interface StoredOperation {
  readonly journal: Journal;
  readonly folded: FoldedJournal;
  readonly entries: readonly JournalEntry[];
}

/** Returns the directory that contains one directory per operation. */
function operationsRoot(stateDir: string): string {
  return join(stateDir, 'operations');
}

export function journalPath(stateDir: string, operation: string): string {
  return join(operationsRoot(stateDir), operation, 'journal');
}

/**
 * Returns every operation that this host took part in, oldest first. Removes operations that never
 * started, because a crash left them without a journal. Ignores directories
 * whose name is not an operation ID, for example those that the operator set aside.
 */
export async function readStoredOperations(
  stateDir: string,
  graceMs: number,
): Promise<(StoredOperation | UnreadableOperation | ReleasedOperation)[]> {
  const root = operationsRoot(stateDir);
  await mkdir(root, { recursive: true, mode: 0o700 });
  const found: (StoredOperation | UnreadableOperation | ReleasedOperation)[] = [];
  for (const name of (await readdir(root)).sort()) {
    if (!operationId.safeParse(name).success) continue;
    const stored =
      (await readRelease(stateDir, name)) ??
      (await readOperation(name, journalPath(stateDir, name), graceMs));
    if (stored !== undefined) found.push(stored);
  }
  return found;
}

function releasePath(stateDir: string, operation: string): string {
  return join(operationsRoot(stateDir), operation, 'release.json');
}

/** Records the release of this host. From then on, no start of the agent reads the journal again. */
export async function storeRelease(stateDir: string, record: ReleaseRecord): Promise<void> {
  const path = releasePath(stateDir, record.operation);
  await keepIfUnusable(path, releaseRecord);
  await writeTextDurably(path, `${JSON.stringify(record, undefined, 2)}\n`);
}

/**
 * With a damaged record, the journal must not count: the agent would continue an operation that the
 * operator ended. The operator can release the host again.
 */
async function readRelease(
  stateDir: string,
  id: string,
): Promise<ReleasedOperation | UnreadableOperation | undefined> {
  const path = releasePath(stateDir, id);
  const found = await readStateFile(path, releaseRecord);
  if (found.state === 'absent') return undefined;
  if (found.state === 'read') return new ReleasedOperation(found.value);
  const cause = new AgentError(found.state === 'newer' ? 'FORMAT_TOO_NEW' : 'JOURNAL_DAMAGED', found.problem);
  return new UnreadableOperation(id, path, cause, await readOpening(journalPath(stateDir, id)));
}

/** Removes the journal of an ended operation. Keeps the set-aside data. */
export async function removeStoredOperation(stateDir: string, operation: string): Promise<void> {
  await removeDurably(dirname(journalPath(stateDir, operation)));
}

async function readOperation(
  id: string,
  path: string,
  graceMs: number,
): Promise<StoredOperation | UnreadableOperation | undefined> {
  const hasEnded = (entries: readonly JournalEntry[]): boolean =>
    isClosed(foldJournal(entries, graceMs).participant.phase);
  let opened: Omit<StoredOperation, 'folded'> | undefined;
  try {
    opened = await ifPresent(Journal.open(path, hasEnded));
    if (opened !== undefined) return { ...opened, folded: foldJournal(opened.entries, graceMs) };
  } catch (error) {
    await opened?.journal.close();
    return new UnreadableOperation(id, path, asAgentError(error, 'JOURNAL_DAMAGED'), await readOpening(path));
  }
  await removeDurably(dirname(path));
  return undefined;
}

async function readOpening(path: string): Promise<ReturnType<typeof parseOpening>> {
  try {
    return parseOpening(await readFile(path));
  } catch {
    // The caller already reports why the file is unreadable.
    return undefined;
  }
}
