#!/usr/bin/env node
import { openSync } from 'node:fs';
import { hostname, userInfo } from 'node:os';
import type { Writable } from 'node:stream';
import { ReadStream } from 'node:tty';
import { fileURLToPath } from 'node:url';
import { isThreadBlocked } from './base/disks/directory-access.ts';
import { readRelease } from './base/release.ts';
import { remoteThreadProgram, threadProgram } from './base/threads/thread-program.ts';
import { systemClock } from './base/time/clock.ts';
import { runCommandLine } from './cli/command-line.ts';
import { exitStatusOfError } from './cli/exit-status.ts';
import { watchOutput } from './cli/lost-output.ts';
import { errorText } from './cli/session.ts';
import { printableLines } from './cli/terminal/printable.ts';

// Node has read it. A hook that runs Node must not write to the cache of this program.
delete process.env['NODE_COMPILE_CACHE'];
// A serial console reports a size of 0, at which the prompts would print one letter on each line.
for (const stream of [process.stdout, process.stderr])
  if (stream.columns === 0) Object.assign(stream, { columns: undefined, rows: undefined });
const output = watchOutput(process.stdout);
process.exitCode = await runCommandLine(process.argv.slice(2), {
  terminal: process,
  openKeyboard,
  clock: systemClock,
  release: readRelease(),
  workingDirectory: process.cwd(),
  programFile: fileURLToPath(import.meta.url),
  threadProgram: threadProgram(import.meta.url),
  remoteProgram: remoteThreadProgram(import.meta.url),
  userId: process.getuid?.() ?? -1,
  requestedBy: `${userName()}@${hostname()}`,
  ...fromEnvironment(),
  signals: process,
  stdoutGone: output.gone,
  endNow: endProcess,
});
await flushed(process.stdout);
if (output.failure !== undefined) {
  process.stderr.write(printableLines(errorText(output.failure), process.stderr));
  process.exitCode = exitStatusOfError(output.failure.code);
}
await flushed(process.stderr);
// End now, even if a library still has an open socket or timer.
endProcess();

/**
 * `process.exit` waits for threads that hang in a file system call, for example on a dead file server.
 * The default action of SIGTERM does not wait, and for systemd it is a clean end.
 */
function endProcess(exitStatus = process.exitCode): void {
  if (isThreadBlocked()) {
    process.removeAllListeners('SIGTERM');
    process.kill(process.pid, 'SIGTERM');
  }
  process.exit(exitStatus);
}

function openKeyboard(): ReadStream | undefined {
  try {
    return new ReadStream(openSync('/dev/tty', 'r'));
  } catch {
    return undefined;
  }
}

function fromEnvironment(): { controlSocket?: string; configFile?: string } {
  const { LIFEBOAT_SOCKET: controlSocket, LIFEBOAT_CONFIG: configFile } = process.env;
  return { ...(controlSocket ? { controlSocket } : {}), ...(configFile ? { configFile } : {}) };
}

/** The user who ran the command. Under sudo, the original user. A user ID can be without a name. */
function userName(): string {
  const sudoUser = process.env['SUDO_USER'];
  if (sudoUser !== undefined && sudoUser !== '') return sudoUser;
  try {
    return userInfo().username;
  } catch {
    return `uid ${process.getuid?.() ?? 'unknown'}`;
  }
}

async function flushed(stream: Writable): Promise<void> {
  await new Promise<void>((resolve) => {
    stream.write('', () => {
      resolve();
    });
  });
}
