import type { PointContext } from '../../backup/points/point-context.ts';
import { orTimeout } from '../../base/time/time-limit.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { memberBuilder } from '../../etcd/data-directory/member-builder.ts';
import { hasPassedGate } from '../../formats/snapshot/gate-rehearsal.ts';
import { findEtcdToStart, smallestLimits } from '../../host/discovery/mismatches/next-settings.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import { readLimits } from '../../recovery/restore/inspect/inspect-next-start.ts';
import { askLimits } from '../../recovery/restore/planner/ask-next-starts.ts';
import type { OperationsOptions } from '../../recovery/restore/runner/operations-options.ts';
import { TestRestores } from '../../recovery/test-restore/test-restores.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import { hostIdentity, loginSettings, replaySettings, settingsCheck } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import type { LocalParts } from './open-local-parts.ts';

/** Time limit for reading the version of the running member. */
const VERSION_TIMEOUT_MS = 5000;

/**
 * Opens the test restores of this host. First stops and removes the leftovers of a crash, because they use as much space
 * as a whole database.
 */
export async function openTestRestores(
  options: AgentOptions,
  base: LocalParts,
  opened: ShutdownStack,
): Promise<TestRestores> {
  const { config, environment, threadProgram, log, signal } = options;
  const { catalog, verifier, clock, etcd, supervisor, journalId, release } = base;
  const launch = hostIdentity(config, { journalId, release, searchPath: environment.path });
  const testRestores = await TestRestores.open(
    {
      catalog,
      verifier,
      buildMember: memberBuilder(threadProgram),
      points: { ...pointContextOf(options, base), verifier },
      agent: config.agent.name,
      launch,
      login: loginSettings(config, supervisor),
      runningVersion: (timeout) => versionOf(etcd, timeout),
      limits: async (aborted) =>
        await readLimits(await findEtcdToStart(settingsCheck(config, supervisor), aborted), etcd, aborted),
      stallMs: config.restore.prepareStallSeconds * 1000,
      clock,
      log,
    },
    signal,
  );
  opened.onClose('test restores', () => testRestores.close());
  const { removedLeftovers } = testRestores;
  if (removedLeftovers.length > 0)
    log.warn({ removedLeftovers }, 'removed leftovers of an interrupted test restore');
  return testRestores;
}

/** Returns what `replayLog` and `makePointSnapshot` need on this host. */
export function pointContextOf(
  { config, environment, threadProgram, log }: AgentOptions,
  { catalog, verifications, clock, etcd, supervisor }: LocalParts,
): PointContext {
  return {
    catalog,
    threadProgram,
    clock,
    log,
    verifier: verifications.urgent,
    agent: config.agent.name,
    ...replaySettings(config, supervisor, environment.path),
    runningVersion: (signal) => versionOf(etcd, signal),
  };
}

/** Creates the test restore that runs as part of a restore. The restore has already verified the snapshot file. */
export function testRestoreFactory(
  testRestores: TestRestores,
  { catalog }: Pick<LocalParts, 'catalog'>,
  call: CallAgent,
): NonNullable<OperationsOptions['testRestoreOf']> {
  return (decided) => {
    const { snapshot, alarms, allowNewerSnapshot, allowUntestedEtcd = false } = decided;
    let hasPassed = false;
    return {
      // The grade does not show which etcd release started from the snapshot.
      isDone: async () => hasPassed || (!allowUntestedEtcd && hasPassedGate(await catalog.get(snapshot.id))),
      run: async (signal, onBytes) => {
        const request = {
          conditions: { limits: smallestLimits(await askLimits(call, decided, signal)), alarms },
          id: snapshot.id,
          allowNewerSnapshot: allowNewerSnapshot === true,
        };
        await testRestores.runForRestore(request, signal, ({ bytes, totalBytes }) => {
          if (bytes !== undefined && totalBytes !== undefined) onBytes(bytes, totalBytes);
        });
        hasPassed = true;
      },
    };
  };
}

async function versionOf(etcd: Pick<EtcdClient, 'status'>, signal: AbortSignal): Promise<string | undefined> {
  try {
    return (await etcd.status(orTimeout(signal, VERSION_TIMEOUT_MS))).version;
  } catch {
    signal.throwIfAborted();
    // The member is down. The caller then uses the version of the etcd program.
    return undefined;
  }
}
