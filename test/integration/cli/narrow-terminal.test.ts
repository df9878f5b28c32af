import { stripVTControlCharacters } from 'node:util';
import { execa, execaSync } from 'execa';
import { describe, expect, test } from 'vitest';
import { shellWord } from '../../../src/base/text/shell-word.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import { PLAN_HASH, samplePlan } from '../../support/control-samples.ts';
import { LIFEBOAT } from '../../support/lab-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const noTerminal = execaSync('script', ['--version'], { reject: false }).failed;

/** Returns what a command prints on a pseudo terminal, and what it prints into a pipe. */
async function printedBy(columns: number, ...args: string[]) {
  const command = [process.execPath, LIFEBOAT, ...args].map(shellWord).join(' ');
  const [terminal, pipe] = await Promise.all([
    execa('script', ['-qec', `stty cols ${columns} rows 50; ${command}`, '/dev/null'], { reject: false }),
    execa(process.execPath, [LIFEBOAT, ...args], { reject: false, all: true }),
  ]);
  return {
    screen: stripVTControlCharacters(terminal.stdout).replaceAll('\r', '').trimEnd(),
    piped: pipe.all,
  };
}

function longerThan(columns: number, text: string): string[] {
  return text.split('\n').filter((line) => line.length > columns);
}

function wordsIn(text: string): string[] {
  return text.split(/\s+/);
}

describe.skipIf(noTerminal)('on a terminal (needs script(1))', () => {
  test.each([60, 80])('a plan fits %i columns, and its command stays whole', async (columns) => {
    await using agent = await startControlAgent({ 'restore.plan': () => Promise.resolve(samplePlan()) });
    const { screen, piped } = await printedBy(columns, 'restore', 'plan', '--socket', agent.socketPath);

    const command = `  lifeboat --socket ${agent.socketPath} restore run --confirm ${PLAN_HASH}`;
    expect(longerThan(columns, screen).filter((line) => !/\S{61}$/.test(line))).toEqual([]);
    expect(screen.split('\n')).toContain(command);
    expect(wordsIn(screen)).toEqual(wordsIn(piped));
  });

  test('an error is wrapped, but not in a pipe or as JSON', async () => {
    await using directory = await temporaryDirectory();
    const args = ['status', '--socket', `${directory.path}/none`];
    const { screen, piped } = await printedBy(60, ...args);

    expect(longerThan(60, screen)).toEqual([]);
    expect(wordsIn(screen)).toEqual(wordsIn(piped));
    expect(piped.split('\n')).toHaveLength(2);
    const json = await printedBy(60, ...args, '-o', 'json');
    expect(json.screen).toBe(json.piped);
  });

  test('a result as JSON and a completion script stay as they are', async () => {
    for (const format of ['text', 'json']) {
      const { screen, piped } = await printedBy(60, 'completion', 'bash', '-o', format);
      expect(longerThan(60, piped)).not.toEqual([]);
      expect(screen).toBe(piped);
    }
  });

  test('the help breaks no command', async () => {
    const { screen } = await printedBy(68, 'join', '--help');

    // The first word of the second command would still fit into the line.
    expect(screen).toMatch(/token from `lifeboat init` or\s*\n +`lifeboat invite`/);
  });
});
