import type { Command } from 'commander';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { isErrorCode } from '../../../base/errors/error-codes.ts';
import { exitStatusOfError } from '../../exit-status.ts';
import { wholeId } from '../../ids/whole-id.ts';
import type { RunInSession, Session } from '../../session.ts';
import { namesFile, requireId } from '../choose/find-snapshot.ts';
import {
  findSnapshotFiles,
  verifyFiles,
  type VerifiedFile,
  verifyText,
  type VerifiedSnapshot,
} from './verify-files.ts';

/** `lifeboat snapshot verify` */
export function addVerifyCommand(snapshot: Command, run: RunInSession): void {
  snapshot
    .command('verify')
    .description('Verify snapshots or files completely')
    .argument('[snapshots...]', 'snapshot IDs, latest, or paths of files; files need no agent')
    .option('--all', 'verify every snapshot on this host')
    .action((snapshots: string[], options: { all?: boolean }, command: Command) =>
      run(command, (session) => verify(session, snapshots, options.all ?? false)),
    );
}

async function verify(session: Session, words: readonly string[], isAll: boolean): Promise<number> {
  if (isAll === words.length > 0) throw new AgentError('USAGE', 'name the snapshots to verify, or use --all');
  const [paths, ids] = await splitArguments(session, words);
  // Find all files first: a wrong name is a usage error, not a damaged snapshot.
  const files = await findSnapshotFiles(session, paths);
  const verified: (VerifiedSnapshot | VerifiedFile)[] = [];
  if (isAll || ids.length > 0) {
    verified.push(...(await session.call('snapshot.verify', { ids: isAll ? 'all' : ids })).verified);
  }
  verified.push(...(await verifyFiles(session, files)));
  session.print({ verified }, verifyText);
  const failed = verified.find(({ ok }) => !ok);
  if (failed === undefined) return 0;
  const code = failed.failure?.code ?? '';
  return exitStatusOfError(isErrorCode(code) ? code : 'SNAPSHOT_DAMAGED');
}

async function splitArguments(
  session: Session,
  words: readonly string[],
): Promise<readonly [paths: string[], ids: string[]]> {
  const [paths, ids]: [string[], string[]] = [[], []];
  for (const word of words) {
    if (await namesFile(session, word)) {
      paths.push(word);
      continue;
    }
    requireId(word);
    ids.push(await wholeId(session, 'snapshots', word));
  }
  return [paths, ids];
}
