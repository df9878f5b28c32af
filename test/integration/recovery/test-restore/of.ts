import type { Catalog } from '../../../../src/backup/catalog/catalog.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { memberBuilder } from '../../../../src/etcd/data-directory/member-builder.ts';
import type { TestRestoreContext } from '../../../../src/recovery/test-restore/context.ts';
import {
  type TestRestoreRequest,
  type TestRestoreReport,
  runTestRestore,
} from '../../../../src/recovery/test-restore/run-test-restore.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { bundledThread, testVerifier } from '../../../support/thread-programs.ts';

export const NEVER = new AbortController().signal;

/** What a test restore of this catalog needs, with the etcd under test. */
export function testRestoreContext(
  catalog: Catalog,
  changes: Partial<TestRestoreContext> = {},
): TestRestoreContext {
  const shared = {
    catalog,
    verifier: testVerifier,
    agent: 'host-a',
    launch: { etcdPath: etcdBinary('etcd'), searchPath: process.env['PATH'] ?? '' },
    runningVersion: () => Promise.resolve(undefined),
    stallMs: 30_000,
    clock: systemClock,
    log: silentLog,
  };
  return {
    ...shared,
    points: { ...shared, threadProgram: bundledThread },
    buildMember: memberBuilder(bundledThread),
    limits: () => Promise.resolve({}),
    login: {},
    ...changes,
  };
}

export interface TestRestoreRun {
  readonly report: TestRestoreReport;
  readonly phases: readonly string[];
}

/** A test restore, and the phases that it went through. */
export async function testRestore(
  context: TestRestoreContext,
  request: TestRestoreRequest,
  signal: AbortSignal = NEVER,
): Promise<TestRestoreRun> {
  const phases: string[] = [];
  const report = await runTestRestore(context, request, signal, ({ phase }) => {
    if (phases.at(-1) !== phase) phases.push(phase);
  });
  return { report, phases };
}
