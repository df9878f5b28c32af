// Plain JavaScript without dependencies, because tools/prepare.mjs imports it before they are installed.
import { spawnSync } from 'node:child_process';
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export function sourceRelease(root) {
  const { version } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
  const commit = ownCommit(root);
  return { version, release: commit === undefined ? version : `${version}+${commit}` };
}

/** Without `.git`, git would name the commit of a repository that contains the unpacked source. */
function ownCommit(root) {
  const gitDirectory = join(root, '.git');
  if (!existsSync(gitDirectory)) return undefined;
  const args = ['--git-dir', gitDirectory, 'rev-parse', '--verify', '--quiet', 'HEAD'];
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8' });
  // Not `--short`: its length depends on the clone, and builds must be reproducible.
  return status === 0 ? stdout.slice(0, 7) : undefined;
}
