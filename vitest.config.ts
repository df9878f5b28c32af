import { availableParallelism } from 'node:os';
import { defineConfig } from 'vitest/config';
import { fileReporter } from './tools/test-run/file-reporter.ts';

const CORES = availableParallelism();
/** As in the systemd units. Node reads it when a process starts. */
process.env['UV_THREADPOOL_SIZE'] ??= '16';
/** The AWS SDK must not look for credentials at the metadata address of the machine. */
process.env['AWS_EC2_METADATA_DISABLED'] = 'true';
/** Runs the program under test, as `npm run build` makes it: whoever runs one project finds it as new as its sources. */
const PREPARED = 'test/support/prepare-once.ts';
/** Of `expect.poll`: how long a busy machine may need for what comes by itself. */
const POLL = { poll: { timeout: 20_000 } };
/** No test mocks a module, so files share what they import: half of the time of small ones went into that. */
const SHARED = { isolate: false, setupFiles: ['tools/test-run/measure-file.ts'] };
const SLOW = { ...SHARED, testTimeout: 180_000, hookTimeout: 180_000, expect: POLL };

/** Each file runs three members and three agents, which mostly wait for one another. */
const CLUSTER = {
  ...SHARED,
  globalSetup: PREPARED,
  testTimeout: 480_000,
  hookTimeout: 240_000,
  expect: POLL,
  maxWorkers: Math.max(3, Math.floor(CORES / 2)),
};

/** Where a JSON report is written beside the normal output. `.ci/run` counts the tests from it. */
const REPORT = process.env['VITEST_JSON_REPORT'];

/**
 * `unit`: pure code and files. `contract`: one suite for each interface. `scenes`: the main job on real etcd.
 * `integration`: parts with real etcd, sockets and processes. `cluster`: whole agents. `disasters`: random
 * disasters with fixed seeds. `package`: the packages on this host. `hosts`: three hosts with systemd.
 * `kubernetes`: three hosts with kubeadm.
 *
 * `npm test` runs the first three, `npm run test:all` all but the last two. One project runs after the other.
 * Tests wait more than they compute, so a few files run at once, and no test measures time.
 */
export default defineConfig({
  test: {
    reporters: REPORT === undefined ? ['default'] : ['default', fileReporter(REPORT)],
    projects: [
      {
        test: {
          name: 'unit',
          include: ['test/{unit,docs,disasters/unit}/**/*.test.ts'],
          ...SHARED,
          // Some go through every byte of a file.
          testTimeout: 30_000,
          expect: POLL,
          maxWorkers: CORES,
          sequence: { groupOrder: 0 },
        },
      },
      {
        test: {
          name: 'contract',
          include: ['test/contract/**/*.test.ts'],
          ...SLOW,
          maxWorkers: CORES,
          sequence: { groupOrder: 1 },
        },
      },
      {
        test: {
          name: 'scenes',
          include: ['test/scenes/**/*.test.ts'],
          ...CLUSTER,
          sequence: { groupOrder: 2 },
        },
      },
      {
        test: {
          name: 'integration',
          include: ['test/{integration,tools}/**/*.test.ts'],
          globalSetup: PREPARED,
          ...SLOW,
          maxWorkers: CORES + 1,
          sequence: { groupOrder: 3 },
        },
      },
      {
        test: {
          name: 'cluster',
          include: ['test/cluster/**/*.test.ts'],
          ...CLUSTER,
          sequence: { groupOrder: 4 },
        },
      },
      {
        test: {
          name: 'disasters',
          include: ['test/disasters/*.test.ts'],
          ...CLUSTER,
          // Each wait in a run has its own limit, and a run that fails must reach its report.
          testTimeout: 900_000,
          sequence: { groupOrder: 5 },
        },
      },
      {
        test: {
          name: 'package',
          include: ['test/package/**/*.test.ts'],
          ...SHARED,
          // Makes the packages, once.
          globalSetup: 'test/package/build-packages.ts',
          testTimeout: 600_000,
          hookTimeout: 600_000,
          fileParallelism: false,
          sequence: { groupOrder: 6 },
        },
      },
      {
        test: {
          name: 'hosts',
          include: ['test/hosts/**/*.test.ts'],
          ...SHARED,
          // Some tests run `npm ci` twice, with a small share of a busy machine.
          testTimeout: 600_000,
          hookTimeout: 600_000,
          // Each file boots machines.
          fileParallelism: false,
          sequence: { groupOrder: 7 },
        },
      },
      {
        test: {
          name: 'kubernetes',
          include: ['test/kubernetes/**/*.test.ts'],
          ...SHARED,
          testTimeout: 900_000,
          hookTimeout: 900_000,
          sequence: { groupOrder: 8 },
        },
      },
    ],
  },
});
