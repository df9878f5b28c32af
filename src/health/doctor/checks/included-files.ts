import { includeProblemText, type CollectedFiles } from '../../../backup/take/collect-files.ts';
import { ok, skipped, warn, worstOf, type Check } from './check.ts';

export interface IncludeFacts {
  /** The paths of `snapshots.include`. */
  readonly include: readonly string[];
  /** What a snapshot would get now. */
  readonly collected: CollectedFiles;
  /** Whether this host has peers, but no mutual TLS with them. */
  readonly hasPeersWithoutTls: boolean;
}

const MAX_NAMED = 8;
const ID = 'snapshots.include';

/** Checks that a snapshot would get all files of `snapshots.include`, and that peers get them too. */
export function checkIncludedFiles({ include, collected, hasPeersWithoutTls }: IncludeFacts): Check {
  if (include.length === 0) return skipped(ID, '`snapshots.include` names no files');
  const count = collected.files.length;
  const checks = [ok(ID, `each snapshot includes ${count} file${count === 1 ? '' : 's'}`)];
  if (collected.problems.length > 0) checks.push(lackingCheck(collected));
  if (hasPeersWithoutTls) {
    const found = 'peers get no included files, because the mesh has no TLS';
    checks.push(warn(ID, found, 'Set `mesh.tls` on all hosts.'));
  }
  return worstOf(ID, checks);
}

function lackingCheck({ problems }: CollectedFiles): Check {
  const named = problems.slice(0, MAX_NAMED).map((problem) => includeProblemText(problem).slice(0, 900));
  const more = problems.length > MAX_NAMED ? '; and more' : '';
  return warn(
    ID,
    `new snapshots lack ${named.join('; ')}${more}`,
    'Make each path readable for the agent, or correct `snapshots.include` and run `systemctl reload lifeboat.service`. Then run `lifeboat snapshot save`.',
  );
}
