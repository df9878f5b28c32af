import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { AgentError } from '../../../src/base/agent-error.ts';
import { commandAtEnd, splitNote } from '../../../src/base/command-note.ts';
import { shellCommand } from '../../../src/base/shell-word.ts';
import { commandLines } from '../../../src/cli/terminal/command-lines.ts';
import { printable } from '../../../src/cli/terminal/printable.ts';

const WORDS = [
  '/a b',
  "it's  # here",
  '$HOME `id` *',
  'a\\x2db.service',
  '',
  "one\n't\\wö\u202E1",
  '[::1]:7400',
];

test('a printed command gives the shell its words, and takes more', () => {
  const lines = commandLines([`${shellCommand(['printf', '%s\\0', ...WORDS])}  # on h2's host`]);
  expect(lines[0]).toBe("# on h2's host");
  const output = execFileSync('bash', ['-c', `${lines.map(printable).join('\n')} --more`]).toString();
  expect(output.split('\0')).toEqual([...WORDS, '--more', '']);
});

test('a command without a note stays whole', () => {
  expect(splitNote("cd '/a  # b'")).toEqual({ command: "cd '/a  # b'" });
});

test('after a sentence, the note stands before the command', () => {
  expect(commandAtEnd('lifeboat doctor  # on h3')).toBe('(on h3) lifeboat doctor');
});

test('the commands in a hint quote the path', () => {
  const { hint } = new AgentError('NO_SPACE', 'full', { details: { path: '/etcd data' } });
  expect(hint).toContain("`df -h '/etcd data'`");
});
