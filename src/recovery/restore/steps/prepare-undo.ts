import { stat } from 'node:fs/promises';
import { join } from 'node:path';
import { requireSound } from '../../../backup/catalog/verify/check-structure.ts';
import { findLoginProblem } from '../../../backup/catalog/verify/find-login-problem.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { readTextIfPresent, writeTextDurably } from '../../../base/files/durable-file.ts';
import type { OnStepBytes } from '../../../base/tasks/repeatable-step.ts';
import { databaseIn, walDirIn } from '../../../etcd/data-directory/paths.ts';
import { readWal } from '../../../etcd/wal/read/read-wal.ts';
import type { HostLayout } from '../operation/layout.ts';
import type { UndoingHost } from './host-context.ts';
import { makeDataDir } from './prepare.ts';
import type { Step } from './step.ts';

/** Verifies the set-aside data before the undo stops etcd. Moves nothing. */
export function verifySteps(context: UndoingHost): Step[] {
  const { plan, layout } = context;
  return [
    makeDataDir(context),
    {
      name: 'verify-set-aside',
      isDone: async () => (await readTextIfPresent(layout.stagedMarker)) === plan.hash,
      run: async (signal, onBytes) => {
        await verify(context, signal, onBytes);
        await writeTextDurably(layout.stagedMarker, plan.hash);
      },
    },
  ];
}

/** Contains the last raft index of the set-aside log. Later entries are from the time after the undo. */
export function logEndFile({ staging }: HostLayout): string {
  return join(staging, 'log-end');
}

async function verify(context: UndoingHost, signal: AbortSignal, onBytes: OnStepBytes): Promise<void> {
  const { plan, host, layout, verifier } = context;
  if (host.action !== 'swap') return;
  const { clusterId } = plan.decided.returnsTo;
  const log = await readWal(layout.wal?.staged ?? walDirIn(layout.stagedMember), signal);
  if (log.clusterId !== clusterId || log.memberId !== host.memberId) {
    throw new AgentError(
      'GUARD_CHANGED',
      `${layout.stagedMember} belongs to member ${log.memberId} of cluster ${log.clusterId}, but the plan expects member ${host.memberId} of cluster ${clusterId}`,
    );
  }
  const database = databaseIn(layout.stagedMember);
  const { size } = await stat(database);
  const verification = await verifier.verifyKeyspace(database, {
    signal,
    onBytes: (bytes) => {
      onBytes(bytes, size);
    },
  });
  const { facts } = requireSound(database, verification);
  if (facts.revision !== host.revision) {
    throw new AgentError(
      'GUARD_CHANGED',
      `${database} is at revision ${facts.revision}, but the plan expects revision ${host.revision}`,
    );
  }
  const appliedIndex = facts.consistentIndex ?? 0;
  if (appliedIndex > log.lastIndex) {
    // etcd would skip the next log entries, because the database has already applied their indexes.
    throw new AgentError(
      'UNDO_INCOMPLETE',
      `${database} contains raft entries up to index ${appliedIndex}, but its write-ahead log ends at index ${log.lastIndex}`,
    );
  }
  await verifyLogin(context, { database, revision: host.revision }, signal);
  await writeTextDurably(logEndFile(layout), String(log.lastIndex));
}

/**
 * Checks that this agent can log in after the undo. Only for a member with the newest revision: the
 * others receive newer users and passwords from it.
 */
async function verifyLogin(
  { plan, verifier, settings, log }: UndoingHost,
  { database, revision }: { readonly database: string; readonly revision: number },
  signal: AbortSignal,
): Promise<void> {
  if (revision < plan.decided.returnsTo.revision) return;
  const data = { verifier, path: database, name: 'the set-aside data', log };
  const problem = await findLoginProblem(data, settings.login, signal);
  if (problem !== undefined) throw problem;
}
