import { execa } from 'execa';
import { spawnSync } from 'node:child_process';
import { mkdir, stat } from 'node:fs/promises';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';

/** Why this machine cannot mount a share that hangs. Empty if it can. */
export const WHY_NO_SHARE =
  process.getuid?.() !== 0
    ? ' (needs root to mount)'
    : spawnSync('bindfs', ['--version']).status !== 0
      ? ' (needs bindfs)'
      : '';

export interface Share extends AsyncDisposable {
  /** The mount point. */
  readonly path: string;
  /** From now on, every call below the mount point blocks in the kernel. */
  hang(): void;
  /** Ends all blocked calls. */
  respond(): void;
}

/** Mounts a file system below `directory` that a process on this machine serves. */
export async function mountShare(directory: string): Promise<Share> {
  const [server, path] = [join(directory, 'server'), join(directory, 'share')];
  await mkdir(server);
  await mkdir(path);
  const serving = execa('bindfs', ['-f', server, path], { reject: false });
  while ((await stat(path)).dev === (await stat(server)).dev) await sleep(10);
  const respond = (): void => {
    serving.kill('SIGCONT');
  };
  return {
    path,
    hang: () => {
      serving.kill('SIGSTOP');
    },
    respond,
    [Symbol.asyncDispose]: async () => {
      await execa('umount', ['--lazy', path]);
      // A file that is still open would keep the server running.
      serving.kill('SIGKILL');
      await serving;
    },
  };
}
