import { fileSystemSpace } from '../../base/disks/free-space.ts';
import { memoize } from '../../base/time/memoize.ts';
import { withinTime } from '../../base/time/within-time.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { earlySteps, findEarlyProblems } from '../../health/doctor/early-checks.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { readCertificateExpiries } from '../parts/certificate-expiry.ts';
import type { Monitor, MonitorFacts } from '../parts/monitor-facts.ts';
import { staleAfterSeconds, testRestoreStaleAfterSeconds } from '../parts/stale-snapshot.ts';
import { Protection, type ProtectionParts } from './protection.ts';
import { checkReadiness } from './readiness.ts';

type MonitoredParts = Pick<
  AgentParts,
  | 'audit'
  | 'config'
  | 'supervisor'
  | 'etcd'
  | 'history'
  | 'operations'
  | 'catalog'
  | 'schedule'
  | 'testRestoreSchedule'
  | 'tally'
  | 'clock'
> &
  ProtectionParts & { readonly verifyStateWritable: () => Promise<void> };

const SUPERVISOR_CACHE_MS = 60_000;
const SUPERVISOR_PROBLEM_CACHE_MS = 10_000;
const EARLY_PROBLEMS_CACHE_MS = 10_000;
/** Shorter than a restart of etcd, which can change the quota. */
const QUOTA_CACHE_MS = 1000;
const CHECK_TIMEOUT_MS = 3000;

export function openMonitor(parts: MonitoredParts): Monitor {
  const { config, clock, history, operations, schedule } = parts;
  const closing = new AbortController();
  const stale = staleAfterSeconds(config, schedule);
  const checkSupervisor = openSupervisorCheck(parts, closing.signal);
  const earlyProblems = openEarlyChecks(parts, closing.signal);
  const protection = new Protection(parts, closing.signal);
  return {
    facts: async () => ({
      operation: operationOf(operations),
      audit: { counts: parts.audit.counts, state: parts.audit.state },
      certificates: await readCertificateExpiries(config),
      fileSystems: await spaceOf(parts),
      failedVerifications: {
        new: parts.tally.failedVerifications,
        stored: parts.catalog.failedVerifications,
      },
      staleAfterSeconds: stale,
      testRestoreStaleAfterSeconds: testRestoreStaleAfterSeconds(parts.testRestoreSchedule),
    }),
    checks: async (status) =>
      await checkReadiness({
        nowMs: clock.now(),
        status,
        clusterId: history.record.clusterId,
        boundBy: operations.boundBy,
        staleAfterSeconds: stale,
        certificates: await readCertificateExpiries(config),
        verifyStateWritable: parts.verifyStateWritable,
        checkSupervisor: () =>
          withinTime(checkSupervisor(), { clock, timeoutMs: CHECK_TIMEOUT_MS, what: 'the supervisor check' }),
      }),
    earlyProblems,
    quotaBytes: openQuota(parts, closing.signal),
    protection: (own) => protection.read(own),
    close: () => {
      closing.abort();
    },
  };
}

/** Caches the check, because it runs several programs under systemd. */
function openSupervisorCheck(
  { supervisor, clock }: MonitoredParts,
  signal: AbortSignal,
): () => Promise<void> {
  const check = memoize(
    () =>
      supervisor.check(signal).then(
        () => undefined,
        (error: unknown) => ({ error }),
      ),
    {
      clock,
      cacheMs: (problem) => (problem === undefined ? SUPERVISOR_CACHE_MS : SUPERVISOR_PROBLEM_CACHE_MS),
    },
  );
  return async () => {
    const problem = await check();
    if (problem !== undefined) throw problem.error;
  };
}

/**
 * Caches the results, because every scrape reads the status. Each check has its own time limit, so
 * a slow one does not hide the others.
 */
function openEarlyChecks(
  { config, etcd, catalog, clock }: MonitoredParts,
  signal: AbortSignal,
): () => ReturnType<typeof findEarlyProblems> {
  const host = { config, etcd, otherSnapshotUsers: () => catalog.otherUsers() };
  const steps = earlySteps(host).map((step) => {
    const run = memoize(() => findEarlyProblems([step], signal), {
      clock,
      cacheMs: () => EARLY_PROBLEMS_CACHE_MS,
    });
    const limit = { clock, timeoutMs: CHECK_TIMEOUT_MS, what: `the check ${step.ids.join(', ')}` };
    return { ids: step.ids, run: () => withinTime(run(), limit) };
  });
  return () => findEarlyProblems(steps, signal);
}

/** Caches the quota, because etcd collects all its metrics to tell it. */
function openQuota({ etcd, clock }: MonitoredParts, signal: AbortSignal): Monitor['quotaBytes'] {
  const read = memoize(() => etcd.quotaBytes(signal), { clock, cacheMs: () => QUOTA_CACHE_MS });
  return () => withinTime(read(), { clock, timeoutMs: CHECK_TIMEOUT_MS, what: "reading etcd's metrics" });
}

/** The operation that binds this host. Otherwise the newest one if it is stuck, because other hosts still wait. */
function operationOf(operations: AgentParts['operations']): OperationView | undefined {
  const views = operations.views();
  const { boundBy } = operations;
  const newest = views[0]?.phase === 'stuck' ? views[0] : undefined;
  return views.find(({ operation }) => operation === boundBy) ?? newest;
}

async function spaceOf({ config, catalog }: MonitoredParts): Promise<MonitorFacts['fileSystems']> {
  const { dataDir, walDir } = config.etcd;
  const directories: [string, string][] = [
    ['snapshots', catalog.directory],
    ['state', config.agent.stateDir],
    ['data', dataDir],
    ...(walDir === undefined ? [] : [['wal', walDir] satisfies [string, string]]),
  ];
  const read = directories.map(
    async ([name, path]) => [name, await fileSystemSpace(path).catch(() => undefined)] as const,
  );
  const found = await Promise.all(read);
  return Object.fromEntries(found.flatMap(([name, space]) => (space === undefined ? [] : [[name, space]])));
}
