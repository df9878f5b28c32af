import { formatTable, indent } from '../terminal/table.ts';
import { fileWarnings, type FileRow } from './file-rows.ts';
import type { FoundFiles } from './find-files.ts';
import type { FileState } from './host-files.ts';

export interface RestoredFile extends FileRow {
  /** The place on this host. `state` describes it. */
  readonly target: string;
  /** The file belongs to one host, so `target` is not its own place. */
  readonly isAside: boolean;
  /** `absent` only in a dry run. */
  readonly state: FileState | 'written' | 'failed';
  readonly problem?: string;
}

export interface Restored {
  /** The links from `pki` to `ssl` that the command has made. */
  readonly links: readonly string[];
  /** The commands that put the files of added static pods in their places. */
  readonly placeCommands: readonly string[];
  readonly files: readonly RestoredFile[];
  readonly next: readonly string[];
  readonly root: string;
  readonly userId: number;
}

/** Formats the result of `snapshot restore-files`. */
export function restoredText(found: FoundFiles, restored: Restored): string[] {
  const { files, links, next } = restored;
  const rows = files.map(({ state, target }) => [state === 'absent' ? 'would write' : state, target]);
  const paragraphs = [fileWarnings(found), ...notesOn(restored), ...problemsIn(restored), nextText(next)];
  return [
    ...indent(
      formatTable(
        [{ header: 'RESULT' }, { header: 'PATH' }],
        [...rows, ...links.map((link) => ['linked', `${link} -> ssl`])],
      ),
    ),
    ...paragraphs.flatMap((lines) => (lines.length === 0 ? [] : ['', ...lines])),
  ];
}

function notesOn({ files, placeCommands, userId }: Restored): string[][] {
  const aside = [
    'The files in from-snapshot/ belong to one host, so they are not in their own place: the kubelet would start a manifest at once, and kubeadm would refuse to run. kubeadm makes new ones. Copy only what you added by hand, such as an option.',
  ];
  const ofOthers = files.filter(({ state, uid }) => state === 'written' && uid !== 0 && uid !== userId);
  return [
    files.some(({ isAside }) => isAside) ? aside : [],
    section(
      'kubeadm does not make the static pods below. First check their files: the addresses and the interface must fit this node, and the old nodes must be off. A copy for staging must not claim the address of production. Then run this, before kubeadm:',
      placeCommands,
      ...(placeCommands.some((command) => command.includes('kube-vip'))
        ? ['From Kubernetes 1.29 on, kube-vip must mount super-admin.conf until `kubeadm init` has ended.']
        : []),
    ),
    section(
      'These files had another owner and mode. A user can have another number here, so set them yourself:',
      ofOthers.map(({ target, uid, gid, mode }) => `${target} (${uid}:${gid}, ${mode})`),
    ),
  ];
}

function problemsIn({ files, root }: Restored): string[][] {
  const compare =
    root === '/'
      ? 'To compare them, repeat the command with `--to DIRECTORY`.'
      : 'Choose an empty directory for `--to`.';
  return [
    section(
      'These files differ from the snapshot, and were not changed:',
      files.flatMap(({ state, target }) => (state === 'different' ? target : [])),
      `${compare} To replace one, move it away and repeat the command.`,
    ),
    section(
      'These files were not restored:',
      files.flatMap(({ target, problem }) => (problem === undefined ? [] : `${target}: ${problem}`)),
      'Correct this, and repeat the command.',
    ),
  ];
}

function nextText(next: readonly string[]): string[] {
  return section(
    'If all nodes are lost, run this on the first one only:',
    next,
    'On each further node, run the command from `kubeadm token create --print-join-command` with `--control-plane`. Then restore the data: see docs/kubernetes.md.',
  );
}

function section(heading: string, items: readonly string[], ...ending: string[]): string[] {
  return items.length === 0 ? [] : [heading, ...indent(items), ...ending];
}
