import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { buildProgram } from '../../../src/cli/command-line.ts';
import {
  COMMANDS,
  commandText,
  parseCommand,
  withPrefix,
  type CommandName,
  type NextCommand,
} from '../../../src/formats/status/next-command.ts';
import { OPERATION } from '../../support/control-samples.ts';
import { parseOnly, sinks } from './parse-only.ts';

const VALUES: Record<string, string[]> = {
  '--at': ['2026-11-23T14:30:00Z'],
  '--bump-revision': ['5000'],
  '--confirm': ['0a1b2c3d'],
  '--etcd-prefix': ['/registry'],
  '--force-outcome': ['abort'],
  '--from-member': ['h2'],
  '--identity-file': ['PATH'],
  '--instead-of': ['20261123T143000Z-host-a-r42-0a1b2c'],
  '--namespace': ['shop'],
  '--prefix': ['--$(keys)'],
  '--reason': ["h2's disk  # is gone"],
  '--revision': ['42'],
  '--history': ['0123456789ab'],
  '--snapshot': ['20261123T143000Z-host-a-r42-0a1b2c'],
  '--without': ['h2', 'h3.example'],
};

/** Each command alone, and with each of its options. */
const ALL = Object.entries<readonly string[]>(COMMANDS).flatMap(([name, words]) => {
  const command = { name: name as CommandName, arg: words.includes('ARG') ? OPERATION : undefined };
  const options = words.filter((word) => word !== 'ARG').map((word) => ({ [word]: VALUES[word] ?? true }));
  return [{}, ...options].map((each): NextCommand => ({ ...command, options: each, note: "on h2's host" }));
});

test('the parser returns what the printer got', () => {
  const movesBack = { directory: "/srv/etcd's data", name: `member.before-${OPERATION}` };
  const commands: NextCommand[] = [...ALL, { name: 'restore release', options: {}, movesBack }];
  expect(commands.map((command) => parseCommand(commandText(command)))).toEqual(commands);
});

test('the command tree accepts each recommended command, as a shell passes it on', async () => {
  for (const command of ALL.filter(({ name }) => !name.startsWith('systemctl'))) {
    const line = commandText(command, String.raw`printf '%s\n' --socket /a.sock`);
    const words = execFileSync('sh', ['-c', line]).toString().trimEnd().split('\n');
    expect({ line, name: (await parseOnly(words)).join(' ') }).toEqual({ line, name: command.name });
  }
});

test('the command tree has each command and option that a hint or a sentence names', () => {
  const program = buildProgram(sinks(), () => Promise.resolve());
  const root = new URL('../../../src', import.meta.url).pathname;
  const named = readdirSync(root, { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.ts'))
    .flatMap(
      (name) => readFileSync(join(root, name), 'utf8').match(/(?<=[`']lifeboat )[a-z][^`'\\\n&|]*/g) ?? [],
    );
  const isUnknown = (text: string): boolean => {
    let command: typeof program | undefined = program;
    for (const word of text.match(/ ?[a-z][a-z-]*/gy) ?? [])
      if (command?.commands.length !== 0)
        command = command?.commands.find((each) => each.name() === word.trim());
    const known = [...program.options, ...(command?.options ?? [])].map(({ long }) => long);
    return (
      command === undefined ||
      (text.match(/--(?!help)[a-z-]+/g) ?? []).some((option) => !known.includes(option))
    );
  };
  expect(named.length).toBeGreaterThan(200);
  expect(named.filter(isUnknown)).toEqual([]);
});

test.each([
  'lifeboat restore plan --without h2 --without h3 --discard-current',
  "lifeboat restore plan --from-member h1 --skip-hash-check --reason 'newest data'",
  `lifeboat restore accept ${OPERATION} --without h2 h3`,
  'lifeboat member rejoin  # on h3, which has no etcd member now',
  'systemctl enable etcd.service  # on h1, where etcd will not start at the next boot',
])('the text of 0.2.0 stays: %s', (text) => {
  const command = parseCommand(text);
  expect(command && commandText(command)).toBe(text);
});

test.each([
  ['lifeboat doctor  # on h3', 'P doctor  # on h3'],
  ['- start etcd. Loses nothing. lifeboat member start', '- start etcd. Loses nothing. P member start'],
  [
    'cd /a && mv member.before-1 member && lifeboat restore release 1',
    'cd /a && mv member.before-1 member && P restore release 1',
  ],
  ["etcdctl put 'a lifeboat status'", "etcdctl put 'a lifeboat status'"],
])('a prefix changes only the program in %s', (text, changed) => {
  expect(withPrefix(text, 'P')).toBe(changed);
});
