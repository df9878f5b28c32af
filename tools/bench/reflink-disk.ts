import { execa } from 'execa';
import { mkdir, rm, truncate, writeFile } from 'node:fs/promises';
import { join } from 'node:path';

export interface ReflinkDisk extends AsyncDisposable {
  readonly path: string;
}

/**
 * Mounts an xfs in a file of `directory`, where files can be cloned. Needs root, a loop device and
 * `mkfs.xfs`. Returns why it is not possible instead.
 */
export async function mountReflinkDisk(directory: string, sizeMib: number): Promise<ReflinkDisk | string> {
  const image = join(directory, 'xfs.img');
  const path = join(directory, 'xfs');
  await writeFile(image, '');
  await truncate(image, sizeMib * 2 ** 20);
  await mkdir(path);
  try {
    await execa('mkfs.xfs', ['-q', '-m', 'reflink=1', image]);
    await execa('mount', ['-o', 'loop', image, path]);
  } catch (error) {
    await rm(image);
    return error instanceof Error ? error.message : String(error);
  }
  return {
    path,
    [Symbol.asyncDispose]: async () => {
      await execa('umount', [path]);
      await rm(image);
    },
  };
}
