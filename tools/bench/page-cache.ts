import { execa } from 'execa';

/** Removes the pages of one file from the page cache. */
export async function leavePageCache(path: string): Promise<void> {
  await execa('dd', [`if=${path}`, 'iflag=nocache', 'count=0', 'status=none']);
}

/**
 * Reads a file into the page cache. Some virtual machines remove unused pages within seconds. The tool that ran last would
 * then find its file in memory, and the other one would read from the disk.
 */
export async function enterPageCache(path: string): Promise<void> {
  await execa('dd', [`if=${path}`, 'of=/dev/null', 'bs=1M', 'status=none']);
}
