import { chmod, chown, mkdir, rm } from 'node:fs/promises';
import { dirname } from 'node:path';
import { copyFileDurably } from '../../base/files/copy-file.ts';
import { pathExists } from '../../base/files/directories.ts';
import { renameDurably, syncDirectory, writeTextDurably } from '../../base/files/durable-file.ts';
import type { InstallFile } from './install-layout.ts';

/**
 * Replaces a file atomically. A running program keeps its old file. Creates missing directories with mode 0755. On failure,
 * the old file remains.
 */
export async function writeInstallFile(file: InstallFile, signal: AbortSignal): Promise<void> {
  await makeDirectory(dirname(file.path));
  const staged = `${file.path}.new`;
  await rm(staged, { force: true });
  try {
    if ('text' in file.content) await writeTextDurably(staged, file.content.text);
    else await copyFileDurably(file.content.source, staged, { signal });
    // Before the mode, so that the old group never gets the new rights.
    if (file.groupId !== undefined) await chown(staged, 0, file.groupId);
    await chmod(staged, file.mode);
    await renameDurably(staged, file.path);
  } catch (error) {
    await rm(staged, { force: true });
    throw error;
  }
}

/** Creates a directory with mode 0755, independent of the umask. Does not change an existing directory. */
export async function makeDirectory(path: string): Promise<void> {
  if (await pathExists(path)) return;
  await makeDirectory(dirname(path));
  await mkdir(path);
  await chmod(path, 0o755);
  await syncDirectory(dirname(path));
}
