import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const SOURCE = join(import.meta.dirname, '../../../src');

/** Returns `file:line` for each line of the source that matches. Leaves out comments. */
function placesOf(pattern: RegExp, folder = ''): string[] {
  const files = readdirSync(join(SOURCE, folder), { recursive: true, encoding: 'utf8' });
  return files
    .filter((file) => file.endsWith('.ts'))
    .flatMap((file) =>
      readFileSync(join(SOURCE, folder, file), 'utf8')
        .split('\n')
        .flatMap((line, index) =>
          !/^\s*(\/?\*|\/\/)/.test(line) && pattern.test(line) ? [`${file}:${index + 1}`] : [],
        ),
    );
}

const PROGRAM =
  'lifeboat|systemctl|journalctl|etcdctl|etcdutl|openssl|curl|chmod|chown|mkdir|cd|cp|mv|rm|ls|df|du|tail|cat|scp';
/** An insertion whose name says that it is a path, a unit or a URL, and that does not start with a function of the shell. */
const UNQUOTED = String.raw`\$\{(?!shell)[^}]*(path|file|dir|directory|unit|socket|config|endpoint|url)\)?\}`;
const UNQUOTED_IN_COMMAND = new RegExp(`\`(${PROGRAM}) [^\`#]*${UNQUOTED}`, 'i');

test('paths, units and URLs in printed commands go through shellWord', () => {
  expect('Run \\`chmod 700 ${dataDir}\\`').toMatch(UNQUOTED_IN_COMMAND);
  expect(placesOf(UNQUOTED_IN_COMMAND)).toEqual([]);
});

test('only a few files write to the terminal without printableLines', () => {
  const places = placesOf(/\b(stdout|stderr|stream)\.write\((?!printableLines\(|$)/, 'cli');
  expect([...new Set(places.map((place) => place.replace(/:\d+$/, '')))].sort()).toEqual([
    // The exact bytes of a value, for a pipe or a file.
    'snapshot/read/keys.ts',
    // An empty text, to wait for the earlier lines.
    'snapshot/restore-keys/restore-exact.ts',
    // These two call `printable` for each line.
    'terminal/live-block.ts',
    'terminal/write-lines.ts',
  ]);
});
