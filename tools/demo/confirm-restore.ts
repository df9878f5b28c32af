import { execa } from 'execa';
import { stripVTControlCharacters } from 'node:util';
import { LIFEBOAT, type LabHost } from '../../test/support/lab-cluster.ts';
import type { Output } from './output.ts';

/** The first characters of the hash are enough to confirm a plan. */
const PLAN_HASH = /Restore plan ([0-9a-f]{8})/;
const QUESTION = /To .* plan hash.*:/;

/**
 * Runs `lifeboat restore run` on a terminal, and confirms the plan like an operator.
 *
 * @throws {Error} with the output of the command, if it fails.
 */
export async function restoreAndConfirm(host: LabHost, output: Output): Promise<void> {
  output.command('lifeboat restore run');
  const shell = `stty cols 120 rows 60; '${process.execPath}' '${LIFEBOAT}' restore run`;
  const command = execa('script', ['-qefc', shell, '/dev/null'], {
    env: { SHELL: '/bin/sh', LIFEBOAT_SOCKET: host.socket },
  });
  let screen = '';
  let isConfirmed = false;
  command.stdout.on('data', (chunk: Buffer) => {
    if (isConfirmed) return;
    screen += chunk.toString();
    const text = stripVTControlCharacters(screen);
    const hash = PLAN_HASH.exec(text);
    const question = QUESTION.exec(text);
    if (hash === null || question === null) return;
    isConfirmed = true;
    output.detail(text.slice(hash.index, question.index));
    output.line(`${question[0]} ${hash[1] ?? ''}`);
    command.stdin.write(`${hash[1] ?? ''}\r`);
  });
  await command;
}
