import { mkdir, rm, statfs, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';

/** The statfs(2) types of `tmpfs` and `ramfs`. */
const MEMORY_FILE_SYSTEMS = [0x01021994, 0x858458f6];

/**
 * A file that lets systemd start etcd despite the hold. The drop-in of the etcd unit checks for
 * both files. With the permit, the hold file can stay on disk while the agent starts etcd.
 *
 * The permit is in memory, so a reboot or a power cut always removes it. A boot ID in the file name
 * does not work: in a container, a service does not see the boot ID that systemd uses (tested).
 */
export class StartPermit {
  readonly path: string;

  /** @param runtimeDir - A directory that no other agent uses. */
  constructor(runtimeDir: string) {
    this.path = join(runtimeDir, 'start-permit');
  }

  /** @throws {AgentError} `HOLD_UNSUPPORTED` when the permit would survive a reboot. */
  async requireInMemory(): Promise<void> {
    const directory = dirname(this.path);
    if (MEMORY_FILE_SYSTEMS.includes(await fileSystemTypeOf(directory))) return;
    throw new AgentError(
      'HOLD_UNSUPPORTED',
      `${directory} is on a disk, so a start permit for etcd would survive a reboot; set agent.controlSocket to a path in /run`,
    );
  }

  /** Runs `work` while the permit exists. Removes the permit also when `work` fails. */
  async during<T>(work: () => Promise<T>): Promise<T> {
    try {
      // systemd creates this directory. An agent that systemd did not start creates it here.
      await mkdir(dirname(this.path), { recursive: true, mode: 0o755 });
      await writeFile(this.path, '');
      return await work();
    } finally {
      await this.remove();
    }
  }

  /** Removes the permit, also one that remained after a crash in `during`. */
  async remove(): Promise<void> {
    await rm(this.path, { force: true });
  }
}

/** Returns the file system type of the directory, or of its nearest existing parent. */
async function fileSystemTypeOf(directory: string): Promise<number> {
  try {
    return (await statfs(directory)).type;
  } catch (error) {
    if (systemCodeOf(error) !== 'ENOENT' || directory === dirname(directory)) throw error;
    return await fileSystemTypeOf(dirname(directory));
  }
}
