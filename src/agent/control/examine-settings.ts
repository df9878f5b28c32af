import { dirname } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { isUnanswered, noAnswerText } from '../../base/within-time.ts';
import type { SettingsFacts } from '../../health/doctor/context.ts';
import { offsiteHashes } from '../../host/config/compare-offsite.ts';
import { findKitGap } from '../../host/config/find-kit-gap.ts';
import { readBucketCa } from '../../host/identity/bucket-ca.ts';
import { recoveryPathOf } from '../../host/identity/recovery-file.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** The check of the store needs most of the time. */
const PEER_TIMEOUT_MS = 8000;

type Parts = Pick<AgentParts, 'config' | 'configFile' | 'signerList' | 'call'>;

/** Collects what `lifeboat doctor` says about the off-site settings. Needs no store. */
export async function examineSettings(parts: Parts, signal: AbortSignal): Promise<SettingsFacts> {
  const { agent, mesh, snapshots } = parts.config;
  const { offsite } = snapshots;
  const peers = await Promise.all(mesh.peers.map(({ name }) => askPeer(parts, name, signal)));
  const missingFiles: SettingsFacts['missingFiles'][number][] = [];
  for (const key of ['caFile', 'credentialsFile'] as const) {
    const path = offsite?.s3?.[key];
    // The check of the store names any other problem of the file.
    if (path !== undefined && !(await pathExists(path).catch(() => true))) missingFiles.push({ key, path });
  }
  return {
    own: { agent: agent.name, hasStore: offsite !== undefined, hashes: offsite && offsiteHashes(offsite) },
    peers: peers.flatMap((peer) => peer.peers),
    timeouts: peers.flatMap(({ timeouts = [] }) => timeouts),
    canJoin: mesh.tls?.isPinned === true,
    missingFiles,
    recoveryFile: await examineRecoveryFile(parts),
  };
}

/** Leaves out a peer that does not say it. The check `mesh.peer` reports one that is down. */
async function askPeer(
  { call }: Parts,
  agent: string,
  signal: AbortSignal,
): Promise<Pick<SettingsFacts, 'peers' | 'timeouts'>> {
  try {
    const { vitals } = await call(agent, 'host.summary', {}, { timeoutMs: PEER_TIMEOUT_MS, signal });
    if (vitals === undefined) return { peers: [] };
    return { peers: [{ agent, hasStore: vitals.hasOffsiteStore, hashes: vitals.offsiteHashes }] };
  } catch (error) {
    const timeout = `${agent} gave ${noAnswerText(PEER_TIMEOUT_MS)} about its off-site settings`;
    return { peers: [], timeouts: isUnanswered(error) ? [timeout] : [] };
  }
}

/** Only hosts that were set up with `lifeboat init` or `join` have a recovery file. */
async function examineRecoveryFile({
  config,
  configFile,
  signerList,
}: Parts): Promise<SettingsFacts['recoveryFile']> {
  const { mesh, agent, snapshots } = config;
  const { offsite } = snapshots;
  const path = recoveryPathOf(agent.name);
  if (offsite === undefined || offsite.readOnly === true) return undefined;
  if (dirname(configFile) !== dirname(path) || !(await pathExists(path))) return undefined;
  const gap = findKitGap(await readInputText(path, MAX_SETTINGS_BYTES), {
    mesh,
    offsite,
    signers: signerList.signers,
    ca: await readBucketCa(offsite.s3?.caFile),
    certificate: mesh.tls?.isPinned === true ? await readTextIfPresent(mesh.tls.certFile) : undefined,
  });
  return gap === undefined ? undefined : { path, gap };
}
