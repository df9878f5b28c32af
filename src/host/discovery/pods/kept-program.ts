import { randomUUID } from 'node:crypto';
import { constants } from 'node:fs';
import { chmod, copyFile, lstat, mkdir, open, readlink, rm, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { namesIn } from '../../../base/files/directories.ts';
import { PARTIAL_SUFFIX, renameDurably, syncDirectory } from '../../../base/files/durable-file.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { runCommand } from '../../../base/processes/run-command.ts';
import { memberDirOf } from '../../../etcd/data-directory/paths.ts';
import { processesUsing } from '../../procfs/open-files.ts';
import { listEtcds, readEtcdProcess } from '../launch/etcd-processes.ts';
import { findVersion } from '../programs/etcd-release.ts';
import { withProgramOfImage } from './image-program.ts';

/** The etcd of a pod, whose program is not installed on the host. */
export interface ProgramOfPod {
  readonly stateDir: string;
  readonly dataDir: string;
  /**
   * Lists the processes of the configured pod. The one that writes to `dataDir` is the running
   * etcd.
   */
  readonly listPids: () => Promise<readonly number[]>;
  /** The image that the next start runs. */
  readonly image: string;
}

/** A copy of etcd that runs on the host. */
export interface KeptProgram {
  readonly path: string;
  readonly version: string;
}

const VERSION_TIMEOUT_MS = 30_000;
/** An upgrade of Kubernetes that fails returns to the version before. */
const KEPT_VERSIONS = 2;

/** Each version of etcd has a directory there, with the files `etcd` and `etcdctl`. */
export function programsDirOf(stateDir: string): string {
  return join(stateDir, 'etcd-programs');
}

/**
 * Returns a copy of the etcd in the image. If there is none yet, makes it from the running etcd, or else from the image. A
 * copy is complete and synced, or absent. A damaged one is made again. Several processes can call this at once.
 *
 * @throws {AgentError} `COMMAND_NOT_FOUND` with the reasons and the next step; `CANCELLED`.
 */
export async function keepEtcdProgram(pod: ProgramOfPod, signal: AbortSignal): Promise<KeptProgram> {
  const directory = programsDirOf(pod.stateDir);
  const wanted = versionOfImage(pod.image);
  const kept = wanted === undefined ? undefined : await workingCopy(directory, wanted, signal);
  if (kept !== undefined) return kept;
  const reasons: string[] = [];
  const note = (error: unknown): undefined => {
    signal.throwIfAborted();
    reasons.push(messageOf(error));
  };
  const running = await copyOfRunning(pod, signal).catch(note);
  const isWanted = wanted === undefined || wanted === running?.version;
  if (running !== undefined && isWanted) return running;
  const mountPoint = mountPointIn(directory);
  const copy = (path: string): Promise<KeptProgram> => copyProgram(path, directory, signal);
  const found =
    (await withProgramOfImage({ image: pod.image, mountPoint }, copy, signal).catch(note)) ??
    (await similarCopy(directory, wanted, signal));
  if (found !== undefined) return found;
  const etcd = wanted === undefined ? 'the same version of etcd' : `etcd ${wanted}`;
  throw new AgentError(
    'COMMAND_NOT_FOUND',
    `the agent has no copy of the etcd in ${pod.image}: ${reasons.join('; ')}. It makes one when etcd runs. Until then, copy /usr/local/bin/etcd from the image, or ${etcd} from another host, to a file named etcd, and set \`etcd.binary\` to its path`,
  );
}

/** Returns `3.6.4` for `registry.k8s.io/etcd:3.6.4-0`, or `undefined` if the tag has no version. */
export function versionOfImage(image: string): string | undefined {
  return /:v?(\d+\.\d+\.\d+)[^:/]*$/.exec(image.replace(/@.*/, ''))?.[1];
}

/**
 * Keeps the etcdctl of the image beside the copy of its etcd, because kubeadm installs none.
 *
 * @throws {AgentError} As `keepEtcdProgram` and `withProgramOfImage`. Also the file system's error.
 */
export async function keepEtcdctl(pod: ProgramOfPod, signal: AbortSignal): Promise<void> {
  const directory = programsDirOf(pod.stateDir);
  const path = `${(await keepEtcdProgram(pod, signal)).path}ctl`;
  if ((await changedAtMs(path)) > 0) return;
  const copyBeside = async (etcd: string): Promise<void> => {
    const source = join(dirname(etcd), 'etcdctl');
    // An absolute link would lead to a file of the host.
    if ((await ifPresent(lstat(source)))?.isFile() !== true) throw new Error(`${pod.image} has no etcdctl`);
    const partial = partialIn(directory);
    try {
      await copyDurably(source, partial);
      await renameDurably(partial, path);
    } finally {
      await rm(partial, { force: true });
    }
  };
  await findRunning(pod).then(
    async (pid) => {
      await copyBeside(join(`/proc/${pid}/root`, await readlink(`/proc/${pid}/exe`)));
    },
    () => withProgramOfImage({ image: pod.image, mountPoint: mountPointIn(directory) }, copyBeside, signal),
  );
}

/** Returns the path of the newest etcdctl that `keepEtcdctl` has kept. */
export async function findKeptEtcdctl(stateDir: string): Promise<string | undefined> {
  for (const version of await versionsIn(programsDirOf(stateDir))) {
    const path = join(programsDirOf(stateDir), version, 'etcdctl');
    if ((await changedAtMs(path)) > 0) return path;
  }
  return undefined;
}

function partialIn(directory: string): string {
  return join(directory, `etcd-${process.pid}-${randomUUID()}${PARTIAL_SUFFIX}`);
}

function mountPointIn(directory: string): string {
  return join(directory, `image-${process.pid}-${randomUUID()}`);
}

async function copyOfRunning(pod: ProgramOfPod, signal: AbortSignal): Promise<KeptProgram> {
  return await copyProgram(`/proc/${await findRunning(pod)}/exe`, programsDirOf(pod.stateDir), signal);
}

async function findRunning({ dataDir, listPids }: ProgramOfPod): Promise<number> {
  const [users, named, ofPod] = [
    await processesUsing([memberDirOf(dataDir)]),
    await listEtcds(),
    await listPids(),
  ];
  const pid = users.find((user) => user.writing && named.includes(user.pid) && ofPod.includes(user.pid))?.pid;
  if (pid === undefined) throw new Error('etcd does not run in its pod');
  const uid = (await readEtcdProcess(pid))?.uid;
  // The agent runs the copy with its own rights.
  if (uid !== 0 && uid !== process.geteuid?.()) throw new Error(`process ${pid} belongs to another user`);
  return pid;
}

async function copyProgram(source: string, directory: string, signal: AbortSignal): Promise<KeptProgram> {
  const version = await versionOf(source, signal);
  if (version === undefined) throw new Error(`${source} does not run on this host`);
  const kept = await workingCopy(directory, version, signal);
  if (kept !== undefined) return kept;
  const path = join(directory, version, 'etcd');
  const partial = partialIn(directory);
  await mkdir(directory, { recursive: true, mode: 0o700 });
  try {
    await copyDurably(source, partial);
    if ((await versionOf(partial, signal)) !== version)
      throw new Error(`no program can run in ${directory}. Is its file system mounted with noexec?`);
    await mkdir(dirname(path), { recursive: true, mode: 0o700 });
    await renameDurably(partial, path);
  } finally {
    await rm(partial, { force: true });
  }
  await syncDirectory(dirname(directory));
  await removeOldFiles(directory, version);
  return { path, version };
}

async function copyDurably(source: string, target: string): Promise<void> {
  await copyFile(source, target, constants.COPYFILE_EXCL);
  await chmod(target, 0o700);
  await using file = await open(target, 'r');
  await file.sync();
}

/** Removes the oldest copies, and the partial files of processes that have ended. */
async function removeOldFiles(directory: string, newest: string): Promise<void> {
  const others = (await versionsIn(directory)).filter((version) => version !== newest);
  const old = others.slice(KEPT_VERSIONS - 1);
  for (const name of await namesIn(directory)) {
    const pid = /^etcd-(\d+)-/.exec(name)?.[1];
    if (pid !== undefined && (await changedAtMs(`/proc/${pid}`)) === 0) old.push(name);
  }
  for (const name of old) await rm(join(directory, name), { recursive: true, force: true });
}

/** All patch releases of a minor release have the same format of the data. */
async function similarCopy(
  directory: string,
  wanted: string | undefined,
  signal: AbortSignal,
): Promise<KeptProgram | undefined> {
  const minor = wanted?.replace(/\d+$/, '') ?? '';
  const version = (await versionsIn(directory)).find((one) => one.startsWith(minor));
  return version === undefined ? undefined : await workingCopy(directory, version, signal);
}

/** The copy that was made last comes first. */
async function versionsIn(directory: string): Promise<string[]> {
  const copies: { readonly name: string; readonly atMs: number }[] = [];
  for (const name of await namesIn(directory).catch(() => [])) {
    if (findVersion(name) === name) copies.push({ name, atMs: await changedAtMs(join(directory, name)) });
  }
  return copies.sort((left, right) => right.atMs - left.atMs).map(({ name }) => name);
}

/** Returns 0 for a missing path. */
async function changedAtMs(path: string): Promise<number> {
  return (await stat(path).catch(() => undefined))?.mtimeMs ?? 0;
}

async function workingCopy(
  directory: string,
  version: string,
  signal: AbortSignal,
): Promise<KeptProgram | undefined> {
  const path = join(directory, version, 'etcd');
  const isThere = (await changedAtMs(path)) > 0;
  return isThere && (await versionOf(path, signal)) === version ? { path, version } : undefined;
}

/** Returns `undefined` if the file is no etcd that runs here. */
async function versionOf(path: string, signal: AbortSignal): Promise<string | undefined> {
  const options = { signal, timeoutMs: VERSION_TIMEOUT_MS };
  const result = await runCommand(path, ['--version'], options).catch(() => undefined);
  signal.throwIfAborted();
  return findVersion(/^etcd Version:.*$/m.exec(result?.stdout ?? '')?.[0] ?? '');
}
