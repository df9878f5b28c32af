import { recordsOfHost } from '../../backup/histories/map-histories.ts';
import { keepAgentsEndorsed } from '../../backup/offsite/copy-upload/endorse-agents.ts';
import { keepCopyNew, type CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import { placeAmong } from '../../backup/offsite/copy-upload/upload-time.ts';
import { exchangeClaims } from '../../backup/offsite/owner/exchange-claims.ts';
import type { OffsiteContext, OwnCluster } from '../../backup/offsite/store/offsite-context.ts';
import { OwnClaim } from '../../backup/offsite/store/own-claim.ts';
import { throttleDuringWrites } from '../../backup/offsite/store/throttle-during-writes.ts';
import { locationOf, type S3Credentials } from '../../backup/stores/remote/remote-settings.ts';
import { RemoteCalls } from '../../backup/stores/thread/remote-calls.ts';
import type { ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import { repeatWrite } from '../background/repeat-write.ts';
import type { AgentParts, Offsite } from '../parts/agent-parts.ts';
import { keepPolicyOf, remoteSettingsOf } from '../parts/settings.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { untilRestoring } from '../parts/unless-restoring.ts';
import type { LocalParts } from './open-local-parts.ts';

type Parts = LocalParts &
  Pick<AgentParts, 'config' | 'operations' | 'agentList' | 'signerList' | 'call' | 'log'>;

/** Opens the store of `snapshots.offsite`, and keeps a new copy in it. Returns `undefined` if none is configured. */
export async function openOffsite(
  parts: Parts,
  { remoteProgram }: { readonly remoteProgram: ThreadProgram },
  opened: ShutdownStack,
): Promise<Offsite | undefined> {
  const { config, catalog, clock, etcd, history, operations, agentList, signerList, call, log } = parts;
  const { agent, mesh, snapshots } = config;
  // Also without a store: only the first start can tell a new host from one that an earlier release ran on.
  const earlierClusterIds = clusterIdsOf(history.record);
  const claim = await OwnClaim.open({ stateDir: agent.stateDir, earlierClusterIds, clock, log });
  opened.repeat(repeatWrite('the claim to the off-site store', claim));
  const { offsite } = snapshots;
  if (offsite === undefined) return undefined;
  const settings = remoteSettingsOf(offsite);
  const keep = keepPolicyOf(offsite.keep);
  const openStore = (credentials: S3Credentials | undefined): RemoteCalls =>
    new RemoteCalls(
      remoteProgram,
      credentials !== undefined && 's3' in settings ? { s3: { ...settings.s3, credentials } } : settings,
    );
  const context: OffsiteContext = {
    store: openStore(undefined),
    location: locationOf(settings),
    isReader: offsite.readOnly === true,
    claim,
    tellPeers: (signal) => exchangeClaims(context, call, signal),
    cluster: () => ownClusterOf(history.record),
    findings: {},
    identity: { self: agent.name, ...mesh, signers: () => signerList.signers },
    lineage: (manifest) => history.relationOf(manifest),
    records: () => recordsOfHost(history.record),
    alarmsOfMember: parts.alarmsOfMember,
    recipients: offsite.encryptTo,
    ...(offsite.throttle
      ? { openThrottle: (isUrgent) => throttleDuringWrites({ etcd, clock, isUrgent }) }
      : {}),
    catalog,
    clock,
    threadProgram: remoteProgram,
  };
  const staleAfterSeconds = 2 * offsite.everyMinutes * 60;
  const state: CopyState = {};
  const place = placeAmong(agent.name, mesh.peers);
  const isRestoring = (): boolean => operations.active !== undefined;
  const schedule = { everyMs: offsite.everyMinutes * 60_000, keep, place, isRestoring };
  const lookNow = opened.repeat(
    keepCopyNew(
      { ...context, log },
      { ...schedule, untilRestoring: (work, signal) => untilRestoring(operations, work, signal) },
      state,
    ),
  );
  if (agentList !== undefined) opened.repeat(keepAgentsEndorsed(context, () => agentList.text));
  const logWindowMs = snapshots.log && snapshots.log.windowHours * 3_600_000;
  return { context, keep, logWindowMs, openStore, staleAfterSeconds, state, lookNow };
}

/** Returns the clusters of which this host has been a member. */
function clusterIdsOf({ clusterId, generations }: LineageRecord): string[] {
  const restored = generations.flatMap((each) => [each.parentClusterId, each.clusterId]);
  return [...restored, clusterId].filter((id) => id !== undefined);
}

function ownClusterOf({ clusterId: id, generations }: LineageRecord): OwnCluster {
  return {
    id,
    undoneIds: generations
      .filter(({ revokedBy }) => revokedBy !== undefined)
      .map(({ clusterId }) => clusterId),
    isSuperseded: generations.some(
      ({ parentClusterId, clusterId, revokedBy }) =>
        id !== undefined && id === (revokedBy === undefined ? parentClusterId : clusterId),
    ),
  };
}
