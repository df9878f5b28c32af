import { execFileSync } from 'node:child_process';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { shellCommand } from '../../../../src/base/text/shell-word.ts';
import { plain } from '../../../../src/cli/terminal/colour.ts';
import { commandLines } from '../../../../src/cli/terminal/command-lines.ts';
import { printable } from '../../../../src/cli/terminal/printable.ts';
import { splitNote } from '../../../../src/formats/status/next-command.ts';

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
  const lines = commandLines([`${shellCommand(['printf', '%s\\0', ...WORDS])}  # on h2's host`], plain);
  expect(lines[0]).toBe("# on h2's host");
  const output = execFileSync('bash', ['-c', `${lines.map(printable).join('\n')} --more`]).toString();
  expect(output.split('\0')).toEqual([...WORDS, '--more', '']);
});

test('a command without a note stays whole', () => {
  expect(splitNote("cd '/a  # b'")).toEqual({ command: "cd '/a  # b'" });
});

test('the commands in a hint quote the path', () => {
  const { hint } = new AgentError('NO_SPACE', 'full', { details: { path: '/etcd data' } });
  expect(hint).toContain("`df -h '/etcd data'`");
});
