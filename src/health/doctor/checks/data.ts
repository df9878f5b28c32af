import { shellWord } from '../../../base/text/shell-word.ts';
import { HINTS } from '../../advice/commands/commands.ts';
import type { DirectoryFacts } from '../probe-directory.ts';
import { fail, ok, skipped, warn, withSubject, type Check } from './check.ts';

/** Network file systems. Their locks and syncs differ from those of a local disk. */
const REMOTE = /^(nfs\d?|cifs|smb3|9p|ceph|glusterfs|fuse\.(?!ctl).*|afs|lustre)$/;
/** File systems that can lose their content when the host or the container restarts. */
const VOLATILE = /^(tmpfs|ramfs|overlay)$/;

interface DirectoryUse {
  readonly onlyReads?: boolean;
  /** The user of a container can need the rights of others. etcd closes `member` to them itself. */
  readonly isVolume?: boolean;
}

/** Checks a data or WAL directory, and whether a restore can replace the data in it. */
export function checkDirectory(facts: DirectoryFacts, etcdRuns: boolean, use: DirectoryUse = {}): Check[] {
  const { path, problem } = facts;
  const directory =
    problem === undefined ? directoryCheck(facts, use) : unreadableDirectory(path, problem, etcdRuns);
  const swap =
    use.onlyReads === true ? skipped('data.swap', 'the agent only makes backups') : swapCheck(facts, use);
  return [directory, swap, reflinkCheck(facts)].map((check) => withSubject(facts.path, check));
}

function directoryCheck(facts: DirectoryFacts, { onlyReads, isVolume }: DirectoryUse): Check {
  const id = 'data.directory';
  const { path, mount, mode = 0 } = facts;
  const { readOnly, type } = mount ?? { readOnly: false, type: '' };
  const found = directoryText(facts);
  if (readOnly && onlyReads !== true) {
    return fail(
      id,
      `the agent cannot write to ${path}: the file system is mounted read-only (${found})`,
      readOnlyHint(path, isVolume),
    );
  }
  if (REMOTE.test(type)) {
    return warn(
      id,
      `${path} is on a network file system (${found})`,
      'Move the data to a local disk. etcd waits for the disk on each write.',
    );
  }
  if (VOLATILE.test(type)) {
    return warn(
      id,
      `${path} can lose its data when the host restarts (${found})`,
      'Move the data to a local disk.',
    );
  }
  if ((mode & 0o007) !== 0 && isVolume !== true) {
    return warn(
      id,
      `every user on this host can access the data of etcd (${found})`,
      `Run \`chmod 700 ${shellWord(path)}\`.`,
    );
  }
  return ok(id, found);
}

function readOnlyHint(path: string, isVolume = false): string {
  return isVolume
    ? 'Run `lifeboat init`, which renews the drop-in of the agent. If it changes nothing, check the disk: `dmesg`.'
    : `Run \`systemctl edit lifeboat.service\` and add \`ReadWritePaths=${shellWord(path)}\` under [Service]. If the path is already there, check the disk: \`dmesg\`.`;
}

function unreadableDirectory(path: string, problem: string, etcdRuns: boolean): Check {
  const id = 'data.directory';
  if (problem !== 'ENOENT') {
    return fail(
      id,
      `the agent cannot read ${path}: ${problem}`,
      'Run the agent as the same user as etcd. See docs/security.md.',
    );
  }
  if (!etcdRuns) {
    return warn(id, `${path} is missing`, HINTS.missingDirectory);
  }
  return fail(
    id,
    `${path} is missing, although etcd is running`,
    'Set `etcd.dataDir` and `etcd.walDir` to the directories that etcd uses: `lifeboat config init` shows them.',
  );
}

function directoryText({ path, mount, owner = 'unknown', mode = 0, setAside }: DirectoryFacts): string {
  const where =
    mount === undefined ? '' : `${mount.type} on ${mount.source}, mounted at ${mount.mountPoint}, `;
  const kept = setAside.length === 0 ? '' : `, with set-aside data: ${setAside.join(', ')}`;
  return `${path}: ${where}${owner}, mode ${mode.toString(8).padStart(4, '0')}${kept}`;
}

function swapCheck({ path, probe, mount }: DirectoryFacts, { isVolume }: DirectoryUse): Check {
  const id = 'data.swap';
  if (isVolume === true && mount?.readOnly === true) return skipped(id, 'see data.directory');
  if (probe === undefined)
    return skipped(id, 'no test in this directory: it is missing or not readable, or a restore is running');
  if (probe.memberIsMount === true) {
    return fail(
      id,
      `a restore cannot replace ${path}/member, because it is a mount point`,
      `Mount the disk at ${path} instead.`,
    );
  }
  if (probe.problem !== undefined) {
    return fail(
      id,
      `a restore cannot replace the data in ${path}: ${probe.problem}`,
      `Make the agent's user the owner of ${path}, and add the path to \`ReadWritePaths=\` of lifeboat.service.`,
    );
  }
  return ok(id, `a restore can replace the data in ${path}`);
}

function reflinkCheck({ path, probe }: DirectoryFacts): Check {
  const id = 'data.reflink';
  if (probe?.reflink === undefined) return skipped(id, 'not tested');
  return probe.reflink === 'shared'
    ? ok(id, `${path} supports reflinks: a copy of the database needs no extra time or space`)
    : ok(id, `${path} does not support reflinks: a copy of the database is a full copy`);
}
