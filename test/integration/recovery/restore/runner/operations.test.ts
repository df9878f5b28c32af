import { mkdir, readdir, readFile, stat, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../../src/etcd/client/client.ts';
import { canonicalSha256 } from '../../../../../src/formats/fields/canonical-json.ts';
import type { JournalEntry } from '../../../../../src/formats/recovery/journal.ts';
import { operationView } from '../../../../../src/formats/recovery/operation-view.ts';
import type { RestorePlan } from '../../../../../src/formats/recovery/plan.ts';
import { LineageStore } from '../../../../../src/health/history/lineage-store.ts';
import { AuditLog } from '../../../../../src/host/audit/audit-log.ts';
import { Journal } from '../../../../../src/recovery/restore/journal/journal.ts';
import { Operations } from '../../../../../src/recovery/restore/runner/operations.ts';
import { samplePlan } from '../../../../support/control-samples.ts';
import { openTestCatalog } from '../../../../support/open-catalog.ts';
import { silentLog } from '../../../../support/silent-log.ts';
import { bundledThread, testVerifier } from '../../../../support/thread-programs.ts';
import { IdleSupervisor } from '../step-host.ts';

const AT = '2026-11-23T15:00:00.000Z';
const epoch = { counter: 1, agent: 'h2' };

function operationNumber(number: number): string {
  return `20261123T15${String(number).padStart(4, '0')}Z-a1b2c3`;
}

function planOf(operation: string, dataDir: string): RestorePlan {
  const hosts = samplePlan().decided.hosts.map((host) => ({ ...host, dataDir }));
  const { decided, ...rest } = samplePlan({ decided: { operation, hosts } });
  return { ...rest, decided, hash: canonicalSha256(decided) };
}

/** A state directory with journals of earlier operations, and a function that opens it. */
async function stateOfHost() {
  const catalog = await openTestCatalog();
  const stateDir = join(catalog.scratch, 'state');
  await mkdir(stateDir);
  const supervisor = new IdleSupervisor('/nowhere');
  const etcd = connectEtcd({ endpoint: 'http://127.0.0.1:1', requestTimeoutMs: 1000 });
  const opened: Operations[] = [];
  const audits: AuditLog[] = [];
  const journalOf = (operation: string): string => join(stateDir, 'operations', operation, 'journal');
  return {
    stateDir,
    supervisor,
    journalOf,
    operationsRoot: join(stateDir, 'operations'),
    /** Creates a journal with `entries`. */
    remember: async (operation: string, entries: readonly JournalEntry[], dataDir = '/data') => {
      const plan = planOf(operation, dataDir);
      const first = {
        type: 'opened',
        at: AT,
        version: 1,
        operation,
        epoch,
        requestedBy: 'root',
        plan,
      } as const;
      const journal = await Journal.create(journalOf(operation), [first]);
      for (const entry of entries) await journal.append([entry]);
      await journal.close();
    },
    open: async (directory = '/data') => {
      const [planned] = planOf(operationNumber(0), directory).decided.hosts;
      if (planned === undefined) throw new Error('a plan without hosts');
      const { agent, journalId, memberName, peerUrls, dataDir } = planned;
      const bootUnit = (): Promise<undefined> => Promise.resolve(undefined);
      const audit = await AuditLog.open({ stateDir, clock: systemClock, log: silentLog });
      audits.push(audit);
      const operations = await Operations.open({
        stateDir,
        host: { agent, journalId, memberName, peerUrls, dataDir, release: '0.1.0', searchPath: '', bootUnit },
        supervisor,
        skipsFsync: () => Promise.resolve(false),
        findDifferences: () => Promise.resolve(undefined),
        etcd,
        catalog: catalog.catalog,
        verifier: testVerifier,
        threadProgram: bundledThread,
        history: await LineageStore.open(stateDir),
        audit,
        settings: { login: {}, gateTimeoutMs: 1000, peerGraceMs: 1000 },
        call: () => Promise.reject(new Error('no peers here')),
        download: () => Promise.reject(new Error('no peers here')),
        clock: systemClock,
        log: silentLog,
      });
      opened.push(operations);
      return operations;
    },
    [Symbol.asyncDispose]: async () => {
      for (const operations of opened) await operations.close();
      for (const audit of audits) await audit.close();
      etcd.close();
      await catalog[Symbol.asyncDispose]();
    },
  };
}

const ABORTED: JournalEntry[] = [
  { type: 'decided', at: AT, slot: 'commit', decision: 'abort' },
  { type: 'phase', at: AT, phase: 'aborting' },
  { type: 'phase', at: AT, phase: 'aborted' },
];
const STOPPED: JournalEntry = { type: 'phase', at: AT, phase: 'stopped' };

test('the agent starts after the data directory of an ended restore was renamed', async () => {
  await using host = await stateOfHost();
  const old = operationNumber(1);
  await host.remember(old, ABORTED, '/data/of/old');
  const operations = await host.open();
  expect(operations.boundBy).toBeUndefined();
  expect(operations.get(old).view()).toMatchObject({ operation: old, phase: 'aborted' });
});

test('the next start adds audit events that a crash prevented, only once', async () => {
  await using host = await stateOfHost();
  const old = operationNumber(1);
  await host.remember(old, ABORTED);
  for (let start = 0; start < 2; start += 1) {
    await host.open();
    const log = await AuditLog.open({ stateDir: host.stateDir, clock: systemClock, log: silentLog });
    const told = await log.find(() => true);
    expect(told.map(({ event, operation }) => [event, operation])).toEqual([
      ['operation-opened', old],
      ['operation-decided', old],
      ['operation-ended', old],
    ]);
  }
});

test('the reason for a forced outcome is in the audit log, and in the status after a restart', async () => {
  await using host = await stateOfHost();
  const active = operationNumber(1);
  await host.remember(active, [STOPPED]);
  await host.supervisor.hold(active);
  const order = { without: ['h2', 'h3'], outcome: 'abort', reason: 'the rack burnt' } as const;
  const forced = { ...order, without: [...order.without] };
  const first = await host.open();
  await first.takeOver(first.get(active), { known: [epoch], requestedBy: 'anna@h1', order: forced });
  expect(operationView.parse(first.get(active).view())).toMatchObject({ forced });
  await first.close();

  expect((await host.open()).get(active).view()).toMatchObject({ coordinator: 'h1', epoch: 2, forced });
  const log = await AuditLog.open({ stateDir: host.stateDir, clock: systemClock, log: silentLog });
  const told = await log.find(({ event }) => event === 'operation-taken-over');
  expect(told).toMatchObject([{ operation: active, requestedBy: 'anna@h1', order: forced }]);
});

test('a renamed data directory during a restore blocks new operations, and the status shows the difference', async () => {
  await using host = await stateOfHost();
  const active = operationNumber(1);
  await host.remember(active, [STOPPED], '/data/of/old');
  await host.supervisor.hold(active);
  const operations = await host.open();
  expect(operations.boundBy).toBe(active);
  const [view] = operations.views();
  expect(operationView.parse(view)).toMatchObject({
    phase: 'stuck',
    failure: {
      code: 'PLAN_MISMATCH',
      message: expect.stringContaining('dataDir is /data, the plan has /data/of/old') as string,
    },
  });
  expect(await host.supervisor.heldBy()).toBe(active);
});

test.each([
  ['in the middle', (bytes: Buffer) => bytes.fill(0, bytes.indexOf('"phase"'), bytes.indexOf('"phase"') + 9)],
  ['in its first line', (bytes: Buffer) => bytes.fill(0, 20, 30)],
  ['so that it is empty', () => Buffer.alloc(0)],
  ['so that it contains only zeros', (bytes: Buffer) => bytes.fill(0)],
  ['by a cut in a line', (bytes: Buffer) => bytes.subarray(0, bytes.indexOf('"aborting"'))],
  ['by a cut after a line', (bytes: Buffer) => bytes.subarray(0, bytes.indexOf('\n') + 1)],
])(
  'a journal damaged %s keeps the hold, is shown as stuck with its path, and blocks new operations',
  async (_where, spoil) => {
    await using host = await stateOfHost();
    const damaged = operationNumber(1);
    await host.remember(damaged, [STOPPED, ...ABORTED]);
    await host.supervisor.hold(damaged);
    const path = host.journalOf(damaged);
    const spoilt = spoil(await readFile(path));
    await writeFile(path, spoilt);

    const operations = await host.open();

    const [view] = operations.views();
    expect(operationView.parse(view)).toMatchObject({
      operation: damaged,
      phase: 'stuck',
      startedAt: expect.stringMatching(/^2026-11-23T15:0/) as string,
      failure: { code: 'JOURNAL_DAMAGED', message: expect.stringContaining(path) as string },
    });
    expect(await host.supervisor.heldBy()).toBe(damaged);
    await expect(operations.run(planOf(operationNumber(2), '/data'), 'root')).rejects.toMatchObject({
      code: 'JOURNAL_DAMAGED',
    });
    expect(() => operations.get(undefined)).toThrow(expect.objectContaining({ code: 'JOURNAL_DAMAGED' }));
    expect(spoilt.equals(await readFile(path))).toBe(true);
  },
);

test('a journal that was moved aside does not block new operations', async () => {
  await using host = await stateOfHost();
  await mkdir(join(host.operationsRoot, `${operationNumber(1)}.set-aside`), { recursive: true });
  const operations = await host.open();
  expect(operations.boundBy).toBeUndefined();
  expect(operations.views()).toEqual([]);
});

test('an operation whose journal was never completely created is removed', async () => {
  await using host = await stateOfHost();
  for (const [number, bytes] of [Buffer.alloc(0), Buffer.alloc(4096), Buffer.from('0123')].entries()) {
    const path = `${host.journalOf(operationNumber(number))}.partial`;
    await mkdir(join(path, '..'), { recursive: true });
    await writeFile(path, bytes);
  }
  const operations = await host.open();
  expect(operations.views()).toEqual([]);
  expect(await readdir(host.operationsRoot)).toEqual([]);
});

test('the newest 20 ended operations are kept without reserved space, and so is an older active one', async () => {
  await using host = await stateOfHost();
  await host.remember(operationNumber(0), [STOPPED]);
  for (let number = 1; number <= 22; number += 1) await host.remember(operationNumber(number), ABORTED);
  const operations = await host.open();
  const kept = [0, ...Array.from({ length: 20 }, (_, index) => index + 3)].map(operationNumber);
  expect(await readdir(host.operationsRoot)).toEqual(kept);
  expect(operations.views().map(({ operation }) => operation)).toEqual([...kept].reverse());
  expect((await stat(host.journalOf(operationNumber(22)))).size).toBeLessThan(10_000);
  // An active operation must be able to record a decision on a full disk.
  expect((await stat(host.journalOf(operationNumber(0)))).size).toBeGreaterThan(500_000);
});

test('an abort that arrives while the journal is created reaches the operation', async () => {
  await using host = await stateOfHost();
  const dataDir = join(host.stateDir, 'data');
  const operations = await host.open(dataDir);
  const operation = operationNumber(1);
  const plan = planOf(operation, dataDir);
  const request = {
    operation,
    epoch,
    plan,
    planHash: plan.hash,
    requestedBy: 'root',
    seenVersion: 0,
    waitMs: 0,
  };

  await Promise.all(
    (['prepare', 'abort'] as const).map((goal) =>
      operations.advance('h2', { ...request, goal }, new AbortController().signal),
    ),
  );

  expect(['aborting', 'aborted']).toContain(operations.get(operation).view().phase);
});
