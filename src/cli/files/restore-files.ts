import { dirname, join, resolve } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import type { Session } from '../session.ts';
import { formatTable, indent } from '../terminal/table.ts';
import { fileWarnings, headingOf, problemOf, rowOf, type FileRow } from './file-rows.ts';
import { findFiles, type FoundFiles, type SourceOptions } from './find-files.ts';
import {
  compareContent,
  createFile,
  createLink,
  createPrivateDirectory,
  type FileState,
} from './host-files.ts';
import { isCoveredBy, modeToWrite, pkiLinkOf, placeFiles, type PlacedFile } from './place-files.ts';

export interface RestoreFilesOptions extends SourceOptions {
  readonly dryRun?: boolean;
  readonly to?: string;
}

interface Restoring {
  /** Absolute. Stands for `/`. */
  readonly root: string;
  readonly dryRun: boolean;
  /** Set if only these files and directories may be written. */
  readonly include: readonly string[] | undefined;
}

/**
 * Writes the included files that this host lacks. A problem with one file does not stop the others.
 *
 * @returns 1 if a file differs or could not be written.
 * @throws {AgentError} The errors of `findFiles` and `createPrivateDirectory`.
 */
export async function restoreFiles(
  session: Session,
  which: string,
  options: RestoreFilesOptions,
): Promise<number> {
  const { workingDirectory, clock, userId } = session.surroundings;
  const { dryRun = false, to, kit } = options;
  const found = await findFiles(session, which, options);
  const root = resolve(workingDirectory, to ?? '/');
  // The agent's user and its peers can write a snapshot on this host. They must not choose what root creates.
  const include = kit === undefined && root === '/' ? await includedHere(session, found) : undefined;
  if (!dryRun) await createPrivateDirectory(root);
  const { files, ...more } = await restoreAll(found, { root, dryRun, include });
  const isComplete = hasAll(found, files);
  const next = isComplete ? await nextCommands(found, { root, dryRun }) : [];
  session.print(
    { ...found, dryRun, complete: isComplete, files, ...more, warnings: fileWarnings(found), next },
    () => [headingOf(found, clock.now()), ...restoredText(found, { files, ...more, next, root, userId })],
  );
  return isComplete ? 0 : 1;
}

async function restoreAll(
  found: FoundFiles,
  restoring: Restoring,
): Promise<Pick<Restored, 'files' | 'links' | 'placeCommands'>> {
  // The link comes first, because flags can name files through it.
  const links = await restoreLinks(found, restoring);
  const files: RestoredFile[] = [];
  const commands = { configuration: [] as string[], manifest: [] as string[] };
  for (const file of placeFiles(found.files)) {
    const restored = await restoreFile(file, restoring);
    files.push(restored);
    if (file.ofAddedPod !== undefined && restored.isAside && ['written', 'equal'].includes(restored.state))
      commands[file.ofAddedPod].push(placeCommand(restored));
  }
  return { files, links, placeCommands: [...commands.configuration, ...commands.manifest] };
}

async function restoreLinks({ files }: FoundFiles, { root, dryRun, include }: Restoring): Promise<string[]> {
  const link = pkiLinkOf(files.filter(({ path }) => include === undefined || isCoveredBy(include, path)));
  return link !== undefined && !dryRun && (await createLink(join(root, link), 'ssl'))
    ? [join(root, link)]
    : [];
}

/** The owner counts, because the user of a container has the same number on each node. */
function placeCommand({ target, path, mode, uid, gid }: RestoredFile): string {
  const owner = uid === 0 && gid === 0 ? '' : ` -o ${uid} -g ${gid}`;
  return `install -D -m ${mode}${owner} ${shellWord(target)} ${shellWord(path)}`;
}

function hasAll({ kubeadmConfig }: FoundFiles, files: readonly RestoredFile[]): boolean {
  const isLacking = files.some(({ state }) => state === 'different' || state === 'failed');
  return !isLacking && kubeadmConfig?.state !== 'unreadable';
}

async function includedHere(session: Session, { files, kubeadmConfig }: FoundFiles): Promise<string[]> {
  const { include } = (await session.readConfig()).snapshots;
  const isCovered = files.every(({ path, isFromData }) => isFromData === true || isCoveredBy(include, path));
  return isCovered && kubeadmConfig !== undefined ? [...include, kubeadmConfig.path] : include;
}

async function restoreFile(file: PlacedFile, { root, dryRun, include }: Restoring): Promise<RestoredFile> {
  const { path, asidePath, content } = file;
  const own = join(root, path);
  const row = { ...rowOf(file), target: join(root, asidePath ?? path), isAside: asidePath !== undefined };
  try {
    if (row.isAside && (await compareContent(own, content)) === 'equal')
      return { ...row, target: own, isAside: false, state: 'equal' };
    const state = await compareContent(row.target, content);
    if (state !== 'absent') return { ...row, state };
    if (include !== undefined && !isCoveredBy(include, path)) {
      const problem =
        '`snapshots.include` of this host does not name it. Use `--to DIRECTORY`, and copy it yourself';
      return { ...row, state: 'failed', problem };
    }
    return { ...row, state: dryRun ? state : await createFile(row.target, content, modeToWrite(file)) };
  } catch (error) {
    return { ...row, state: 'failed', problem: problemOf(error) };
  }
}

/** Only a host that kubeadm has not set up yet needs a next step. */
async function nextCommands(
  { kubeadmConfig }: FoundFiles,
  { root, dryRun }: Omit<Restoring, 'include'>,
): Promise<string[]> {
  if (dryRun || root !== '/' || kubeadmConfig?.state !== 'read') return [];
  const isNode = await pathExists(join(dirname(kubeadmConfig.path), 'kubelet.conf'));
  return isNode ? [] : [`kubeadm init --config ${shellWord(kubeadmConfig.path)}`];
}

interface RestoredFile extends FileRow {
  /** The place on this host. `state` describes it. */
  readonly target: string;
  /** The file belongs to one host, so `target` is not its own place. */
  readonly isAside: boolean;
  /** `absent` only in a dry run. */
  readonly state: FileState | 'written' | 'failed';
  readonly problem?: string;
}

interface Restored {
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
function restoredText(found: FoundFiles, restored: Restored): string[] {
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
