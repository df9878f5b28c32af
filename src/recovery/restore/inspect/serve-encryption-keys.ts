import type { Catalog } from '../../../backup/catalog/catalog.ts';
import { messageOf } from '../../../base/errors/agent-error.ts';
import { matchKey } from '../../../etcd/kubernetes/match-encryption-key.ts';
import type { PeerHandlers } from '../../../formats/methods/peer-methods.ts';
import {
  NO_ENCRYPTION,
  type EncryptionNeed,
  type HostKeys,
  type SnapshotEncryption,
} from '../../../formats/snapshot/encryption-keys.ts';
import { contentOf } from '../../../formats/snapshot/included-files.ts';
import { parseEncryptionConfig, readApiServerKeys } from '../../../host/discovery/pods/api-server-keys.ts';

interface KeySources {
  readonly catalog: Pick<Catalog, 'encryptionNeedsOf' | 'includedFiles'>;
  /** The manifests of the control plane. `undefined` if Kubernetes does not run as static pods here. */
  readonly controlPlane: readonly string[] | undefined;
}

/** The mesh methods with which a plan compares the keys of a snapshot and of the API servers. No secret leaves the host. */
export function encryptionMethods({
  catalog,
  controlPlane,
}: KeySources): Pick<PeerHandlers, 'host.encryption' | 'snapshot.encryption'> {
  return {
    'host.encryption': (_peer, { needs }) => keysOfHost(controlPlane ?? [], needs),
    'snapshot.encryption': async (_peer, { id }, signal) =>
      controlPlane === undefined ? { needs: [] } : await needsOfSnapshot(catalog, id, signal),
  };
}

async function keysOfHost(manifests: readonly string[], needs: readonly EncryptionNeed[]): Promise<HostKeys> {
  try {
    const found = await readApiServerKeys(manifests);
    if (found === undefined) return {};
    const { config, ...file } = found;
    return { ...file, has: needs.map((need) => matchKey(config, need)) };
  } catch (error) {
    return { unknown: messageOf(error).slice(0, 2048) };
  }
}

async function needsOfSnapshot(
  catalog: KeySources['catalog'],
  id: string,
  signal: AbortSignal,
): Promise<SnapshotEncryption> {
  const needs = await catalog.encryptionNeedsOf(id, signal);
  // Without the files, the warning only lacks a way out.
  const { files = [] } = (await catalog.includedFiles(id).catch(() => undefined)) ?? {};
  const configs = files.flatMap(({ path, content }) => {
    const config = parseEncryptionConfig(contentOf({ content }).toString(), path);
    return config === undefined ? [] : [{ path, config }];
  });
  return {
    needs: needs.map((need) => {
      const stored = configs.find(({ config }) => matchKey(config, need) === 'yes');
      return stored === undefined || need.key === NO_ENCRYPTION ? need : { ...need, includedIn: stored.path };
    }),
  };
}
