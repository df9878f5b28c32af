import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { selectTests } from '../../tools/changed/select-tests.ts';
import { listJobs, withBuild, type Job } from '../../tools/gate/jobs.ts';
import { runQueue } from '../../tools/gate/queue.ts';
import { runJob } from '../../tools/gate/run-job.ts';
import { listTestFiles } from '../../tools/test-run/test-files.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';

const FILES = listTestFiles();
const JOBS = withBuild(listJobs(FILES));

test('each test file that `npm test` leaves out is in one job on the etcd of the system', () => {
  const inJobs = JOBS.flatMap(({ runner, etcd, words }) =>
    runner === 'vitest' && etcd === undefined ? words : [],
  );
  expect(inJobs.toSorted()).toEqual(
    FILES.filter((path) => !/^test\/(unit|docs|contract|scenes|disasters\/unit)\//.test(path)),
  );
  expect(new Set(JOBS.map(({ name }) => name)).size).toBe(JOBS.length);
});

test('a stage alone gets only the builds that it needs', () => {
  const buildsOf = (wanted: string) =>
    withBuild(JOBS.filter(({ stage }) => stage === wanted)).flatMap(({ stage, name }) =>
      stage === 'build' ? name : [],
    );
  expect(buildsOf('lint')).toEqual([]);
  expect(buildsOf('cluster')).toEqual(['npm run build', 'npm run etcd:build', 'npm run s3:build']);
  expect(buildsOf('hosts')).toContain('npm run package');
});

test('the queue keeps the order of the stages and the slots, and goes on after a failed test', async () => {
  const [left, running] = [new Set(JOBS), new Set<Job>()];
  const used: number[] = [];
  await runQueue(JOBS, 4, async (job) => {
    expect([...left].filter(({ stage }) => job.after.includes(stage))).toEqual([]);
    used.push([...running.add(job)].reduce((sum, { slots = 1 }) => sum + slots, 0));
    await setImmediate();
    for (const set of [left, running]) set.delete(job);
    return job.stage !== 'cluster';
  });
  expect([left.size, Math.max(...used)]).toEqual([0, 4]);
});

test('an unformatted file ends the gate before any test', async () => {
  const begun: string[] = [];
  await runQueue(JOBS, 4, ({ stage }) => Promise.resolve(begun.push(stage) > 1));
  expect(begun).toEqual(['format', 'types']);
});

test('a command that fails keeps its output', async () => {
  await using directory = await temporaryDirectory();
  const log = join(directory.path, 'log');
  const words = ['sh', '-c', 'echo out; echo error >&2; exit 3'];
  const outcome = await runJob({ stage: 'lint', name: 'a', runner: 'command', words, after: [] }, log);
  expect([outcome.error, await readFile(log, 'utf8')]).toEqual(['exit status 3', 'out\nerror\n']);
});

test.each([
  ['src/backup/pieces/coverage.ts', ['cluster/backup', 'integration/backup', 'scenes', 'unit/backup']],
  ['src/cli/session.ts', ['integration/cli', 'scenes', 'unit/cli']],
  ['docs/runbook.md', ['docs']],
  ['test/integration/mesh/meshes.ts', ['integration/mesh']],
  ['test/unit/removed.test.ts', []],
])('a change of %s selects the tests in %j', (path, folders) => {
  const expected = FILES.filter((file) => folders.some((folder) => file.startsWith(`test/${folder}/`)));
  expect(selectTests([path], FILES)).toEqual(expected);
});
