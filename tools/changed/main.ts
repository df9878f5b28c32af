import { Command } from 'commander';
import { execa } from 'execa';
import { ROOT, VITEST } from '../test-run/run-tests.ts';
import { listTestFiles } from '../test-run/test-files.ts';
import { selectTests } from './select-tests.ts';

// `npm run test:changed` runs the tests of the folders that have changed.

/** These need root and the packages, which the gate builds. */
const OF_GATE = /^test\/(hosts|kubernetes)\//;

const command = new Command('npm run test:changed --')
  .option('--since <commit>', 'also count the commits after this one', 'HEAD')
  .option('--list', 'print the test files, and run none')
  .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : 2))
  .parse();
const { since, list } = command.opts<{ since: string; list?: true }>();

async function pathsFromGit(...args: string[]): Promise<string[]> {
  const { failed, stdout, stderr } = await execa('git', args, { cwd: ROOT, reject: false });
  if (failed) command.error(`git ${args.join(' ')}: ${stderr}`);
  return stdout.split('\0').filter((path) => path !== '');
}

const changed = [
  ...(await pathsFromGit('diff', '-z', '--name-only', '--no-renames', since, '--')),
  ...(await pathsFromGit('ls-files', '-z', '--others', '--exclude-standard')),
];
const selected = selectTests(changed, listTestFiles());
const files = selected.filter((path) => !OF_GATE.test(path));
const stages = new Set(selected.flatMap((path) => OF_GATE.exec(path)?.[1] ?? []));

process.stderr.write(`Files changed since ${since}: ${changed.length}. Test files: ${files.length}.\n`);
if (changed.length === 0) process.stderr.write('To test commits, add `-- --since COMMIT`.\n');
if (list === true) {
  for (const path of files) process.stdout.write(`${path}\n`);
} else if (files.length > 0) {
  const run = await execa(process.execPath, [VITEST, 'run', ...files], {
    cwd: ROOT,
    stdio: 'inherit',
    reject: false,
  });
  process.exitCode = run.exitCode ?? 1;
}
if (stages.size > 0) process.stderr.write(`Also run: npm run gate -- --only ${[...stages].join(',')}\n`);
