import { execa } from 'execa';
import { readdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { killProcessesNaming, processesNaming } from '../../support/lab-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const ROOT = join(import.meta.dirname, '..', '..', '..');
const MOST_LINES = 30;
const MOST_COLUMNS = 80;

test('the demo restores all acknowledged keys in 30 lines, and keeps the cluster until it is stopped', async () => {
  await using place = await placeForDemo();
  const { exitCode, all } = await startDemo(place.path, '--keep');
  const lines = all.trimEnd().split('\n');

  expect({ exitCode, all }).toMatchObject({ exitCode: 0 });
  expect(lines.slice(MOST_LINES)).toEqual([]);
  expect(lines.filter((line) => line.length > MOST_COLUMNS)).toEqual([]);

  expect(all).toMatch(/ DELETE +5,000 keys: .*\n.* restore-keys .* --at .*\nAll 5,000 keys are back/);
  const restored = find(all, /^3 members, (\S+) keys, 0 lost, .* of downtime$/m).replace(',', '');
  const environment = find(all, /^Use it in sh: (\. \S+)$/m);
  const members = await runInShell(`${environment}; etcdctl endpoint hashkv --cluster`);
  const keys = await runInShell(`${environment}; etcdctl get key- --prefix --keys-only | grep -c .`);
  const status = await runInShell(`${environment}; lifeboat status --all`);
  const page = await fetch(new URL('metrics', find(all, /^Web page: +(\S+)$/m)));

  expect(members.split('\n')).toHaveLength(3);
  // etcd may have stored the last key without being able to acknowledge it.
  expect([Number(restored), Number(restored) + 1]).toContain(Number(keys));
  expect(status).toContain('3 of 3 members');
  expect(page.status).toBe(200);

  process.kill(Number(find(all, /^Remove it: +kill (\d+)$/m)), 'SIGTERM');
  await expect.poll(() => leftIn(place.path)).toEqual([]);
});

variant(
  'with --verbose, the demo shows the plan and what etcd reports, and leaves nothing behind',
  async () => {
    await using place = await placeForDemo();
    const { exitCode, all } = await startDemo(place.path, '--verbose');

    expect({ exitCode, all }).toMatchObject({ exitCode: 0 });
    expect(all).toMatch(/loses +nothing written before/);
    expect(all).toContain('$ etcdctl endpoint hashkv --cluster');
    expect(await leftIn(place.path)).toEqual([]);
  },
);

variant('after Ctrl-C during the restore, the demo leaves nothing behind', async () => {
  await using place = await placeForDemo();
  const demo = startDemo(place.path);
  let output = '';
  for await (const line of demo) {
    output += `${line}\n`;
    // A terminal sends SIGINT to all processes in the foreground.
    if (/plan hash.*: \w{8}$/.test(line)) process.kill(-(demo.pid ?? 0), 'SIGINT');
  }
  const { exitCode } = await demo;

  expect(output).not.toContain('of downtime');
  expect(exitCode).not.toBe(0);
  await expect.poll(() => leftIn(place.path)).toEqual([]);
});

variant('a demo that fails says why, and leaves only its files', async () => {
  await using place = await placeForDemo();
  const { exitCode, stdout } = await execa('npm', ['run', 'demo'], {
    cwd: ROOT,
    reject: false,
    stdin: 'ignore',
    env: { TMPDIR: place.path, LIFEBOAT_ETCD_BIN: '/without-etcd' },
  });

  expect({ exitCode, stdout }).toMatchObject({ exitCode: 1 });
  expect(stdout).toContain('The demo failed. etcd is missing');
  expect(await leftIn(place.path)).toEqual([expect.stringMatching(/^lifeboat-demo-/)]);
});

/** Creates a directory. Disposing also ends a demo that still runs there after a failed test. */
async function placeForDemo(): Promise<{ path: string } & AsyncDisposable> {
  const directory = await temporaryDirectory();
  return {
    path: directory.path,
    [Symbol.asyncDispose]: async () => {
      await killProcessesNaming(`${directory.path}/`);
      await directory[Symbol.asyncDispose]();
    },
  };
}

/** Runs `npm run demo` in its own process group, with its files below `directory`. */
function startDemo(directory: string, ...options: string[]) {
  return execa('npm', ['run', 'demo', '--', ...options], {
    cwd: ROOT,
    env: { TMPDIR: directory },
    stdin: 'ignore',
    all: true,
    reject: false,
    detached: true,
  });
}

function find(text: string, pattern: RegExp): string {
  const found = pattern.exec(text)?.[1];
  if (found === undefined) throw new Error(`the output lacks ${String(pattern)}:\n${text}`);
  return found;
}

async function runInShell(command: string): Promise<string> {
  const { stdout } = await execa('sh', ['-c', command]);
  return stdout;
}

/** Returns the processes and directories of the demo. tsx has its cache in the same place. */
async function leftIn(directory: string): Promise<string[]> {
  const pids = await processesNaming(join(directory, 'lifeboat-demo-'));
  const names = await readdir(directory);
  return [...pids.map(String), ...names.filter((name) => name.startsWith('lifeboat-'))];
}
