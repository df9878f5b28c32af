import { pathExists } from '../../base/files/directories.ts';
import { memberDirOf, memberPathsOf } from '../../etcd/data-directory/paths.ts';
import { isWiped } from '../../etcd/data-directory/wiped.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { parkedPathOf } from '../../host/supervisor/parked-manifest.ts';
import type { EtcdState, Supervisor } from '../../host/supervisor/supervisor.ts';
import {
  explainStoppedEtcd,
  stoppedEtcdText,
  type StoppedEtcd,
} from '../advice/stopped-etcd/explain-stopped-etcd.ts';
import type { EmptyStart } from '../assessment/members/assess-empty-start.ts';

/** Finds out why the etcd of this host is not running, and which command helps. */
export async function findStopCause(
  config: Config,
  supervisor: Pick<Supervisor, 'heldBy' | 'fencedBy'>,
  state: EtcdState,
  emptyStart?: EmptyStart,
): Promise<StoppedEtcd> {
  const { etcd, mesh } = config;
  const { startCommand, logCommand, etcdTarget, controlsEtcd } = configuredKind(config);
  return explainStoppedEtcd({
    state,
    heldBy: await supervisor.heldBy(),
    fence: await supervisor.fencedBy(),
    missingPath: await missingPathIn(etcd.dataDir),
    missingManifest: await ifMissing(etcdTarget.manifest),
    isWiped: await isWiped(memberPathsOf(etcd)),
    emptyStart,
    hasPeers: mesh.peers.length > 0,
    restoresByHand: !controlsEtcd,
    startCommand,
    logCommand,
  });
}

/** Returns the cause and the next command in one line. */
export async function stopCauseText(...found: Parameters<typeof findStopCause>): Promise<string> {
  return stoppedEtcdText(await findStopCause(...found));
}

async function ifMissing(manifest: string | undefined): Promise<string | undefined> {
  if (manifest === undefined) return undefined;
  for (const path of [manifest, parkedPathOf(manifest)])
    if (await pathExists(path).catch(() => true)) return undefined;
  return manifest;
}

async function missingPathIn(dataDir: string): Promise<string | undefined> {
  for (const path of [dataDir, memberDirOf(dataDir)]) {
    // A path that this user cannot read may exist.
    if (!(await pathExists(path).catch(() => true))) return path;
  }
  return undefined;
}
