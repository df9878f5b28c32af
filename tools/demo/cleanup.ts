import { execa } from 'execa';
import { fileURLToPath } from 'node:url';

const CLEANUP_PROCESS = fileURLToPath(new URL('cleanup-process.ts', import.meta.url));

/**
 * `remove`: end all processes, and remove all files. `keep-files`: only end the processes. `keep`:
 * leave everything running until SIGTERM, at most for one day.
 */
type Request = 'remove' | 'keep-files' | 'keep';

/** The process that removes what the demo started. It also does so if the demo is killed. */
export class Cleanup {
  readonly #process: ReturnType<typeof startProcess>;

  constructor(directory: string) {
    this.#process = startProcess(directory);
  }

  /** Stops and removes everything after `keep`, if it receives SIGTERM. */
  get pid(): number {
    return this.#process.pid ?? 0;
  }

  /** Resolves when everything is removed, or at once for `keep`. */
  async request(request: Request): Promise<void> {
    this.#process.stdin.end(`${request}\n`);
    if (request === 'keep') return;
    const { failed, stderr } = await this.#process;
    if (failed) throw new Error(`the demo was not removed: ${stderr}`);
  }
}

function startProcess(directory: string) {
  return execa(process.execPath, ['--import', import.meta.resolve('tsx'), CLEANUP_PROCESS, directory], {
    // In its own session, Ctrl-C and the end of the terminal do not reach it.
    detached: true,
    cleanup: false,
    cwd: '/',
    stdin: 'pipe',
    stdout: 'ignore',
    stderr: 'pipe',
    reject: false,
  });
}
