import type { Catalog } from '../../../backup/catalog/catalog.ts';
import type { ThreadProgram } from '../../../base/threads/run-in-thread.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import type { EtcdConnectionOptions } from '../../../etcd/client/connection/connection-options.ts';
import { readDowngradeOf } from '../../../etcd/data-directory/member-builder.ts';
import { findApiServersOf } from '../../../etcd/kubernetes/api-servers.ts';
import type { EtcdLimits, NextStartFacts, NextStartRequest } from '../../../formats/recovery/messages.ts';
import { findCredentialProblems } from '../../../host/discovery/mismatches/credential-problems.ts';
import type { SettingsCheck } from '../../../host/discovery/mismatches/find-differences.ts';
import { findUnresolved } from '../../../host/discovery/mismatches/find-unresolved.ts';
import {
  findEtcdToStart,
  limitsOf,
  type NextEtcd,
} from '../../../host/discovery/mismatches/next-settings.ts';

interface Inspection {
  readonly check: SettingsCheck;
  readonly connection: EtcdConnectionOptions;
  readonly etcd: Pick<EtcdClient, 'quotaBytes'>;
  readonly catalog: Pick<Catalog, 'pathOf'>;
  readonly threadProgram: ThreadProgram;
  readonly clock: Clock;
  /** See `SupervisorKind`. */
  readonly stopsControlPlane: boolean;
  readonly byHand?: NextStartFacts['byHand'];
}

/** The mesh method `host.next-start`: what a start of etcd on this host depends on. Read-only. */
export async function inspectNextStart(
  inspection: Inspection,
  request: NextStartRequest,
  signal: AbortSignal,
): Promise<NextStartFacts> {
  const { check, connection, etcd, clock, stopsControlPlane, byHand } = inspection;
  const { peerUrls } = request;
  const next = await findEtcdToStart(check, signal);
  const hasTlsPeers = peerUrls.some((url) => url.startsWith('https:'));
  const [limits, unresolvedUrls, credentialProblems, ofSnapshot] = await Promise.all([
    readLimits(next, etcd, signal),
    findUnresolved(peerUrls, signal),
    findCredentialProblems({ agent: connection, etcd: next, hasTlsPeers, nowMs: clock.now() }),
    inspectSnapshot(inspection, request, signal),
  ]);
  signal.throwIfAborted();
  return {
    limits,
    unresolvedUrls,
    ...(next?.contained === false ? {} : { mayUseOtherResolver: true }),
    credentialProblems,
    ...(stopsControlPlane ? { stopsControlPlane } : {}),
    ...(byHand && { byHand }),
    ...ofSnapshot,
  };
}

/** Ignores errors: the restore verifies the file, and reports its damage. */
async function inspectSnapshot(
  { catalog, threadProgram, stopsControlPlane }: Inspection,
  { snapshotId, findsKubernetes = false }: NextStartRequest,
  signal: AbortSignal,
): Promise<Pick<NextStartFacts, 'downgradeTo' | 'apiServers'>> {
  if (snapshotId === undefined) return {};
  const path = catalog.pathOf(snapshotId);
  // One after the other, so that one thread does both.
  const downgradeTo = await readDowngradeOf(threadProgram, path, signal).catch(() => undefined);
  const apiServers =
    findsKubernetes && !stopsControlPlane
      ? await findApiServersOf(threadProgram, path, signal).catch(() => undefined)
      : undefined;
  return {
    ...(downgradeTo === undefined ? {} : { downgradeTo }),
    ...(apiServers === undefined ? {} : { apiServers }),
  };
}

/** If the settings are unknown, a running etcd still reports its quota. */
export async function readLimits(
  next: NextEtcd | undefined,
  etcd: Inspection['etcd'],
  signal: AbortSignal,
): Promise<EtcdLimits> {
  const limits = next === undefined ? {} : limitsOf(next.launch);
  if (limits.quotaBytes !== undefined) return limits;
  const quotaBytes = await etcd.quotaBytes(signal).catch(() => undefined);
  return quotaBytes === undefined ? limits : { ...limits, quotaBytes };
}
