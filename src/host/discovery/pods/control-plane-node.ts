import { dirname, join } from 'node:path';
import { pathExists } from '../../../base/files/directories.ts';
import { pathOf } from '../launch/etcd-settings.ts';
import type { FoundEtcd } from '../launch/found-etcd.ts';
import { findManifests, findNeededFiles } from './control-plane-files.ts';
import { readKubelet, type KubeletSettings } from './kubelet.ts';
import { otherEtcdManifests } from './static-pods.ts';

/** What a configuration needs to know about a host whose etcd is a static pod. */
export interface ControlPlaneNode {
  readonly manifest: string;
  readonly kubelet: Pick<KubeletSettings, 'unit' | 'healthUrl' | 'rootDir' | 'podLogDir'>;
  /** The client certificate that kubeadm makes for checks of etcd. It may take snapshots and change members. */
  readonly client: { readonly certFile: string; readonly keyFile: string } | undefined;
  /** For `snapshots.include`. */
  readonly include: readonly string[];
  readonly otherEtcdManifests: readonly string[];
}

/** Returns `undefined` if etcd is no static pod. @throws {AgentError} `FILE_UNREADABLE` */
export async function readControlPlaneNode(etcd: FoundEtcd): Promise<ControlPlaneNode | undefined> {
  if (etcd.staticPod === undefined) return undefined;
  const { manifest } = etcd.staticPod;
  const kubelet = await readKubelet();
  const needed = (await findNeededFiles(manifest)).map(({ path }) => path);
  return {
    manifest,
    kubelet,
    client: await findClient(etcd),
    include: [...new Set([...needed, ...(await findManifests(manifest)), ...kubelet.configFiles])],
    otherEtcdManifests: await otherEtcdManifests(manifest),
  };
}

async function findClient({ launch }: FoundEtcd): Promise<ControlPlaneNode['client']> {
  for (const beside of ['trusted-ca-file', 'cert-file'].flatMap((flag) => pathOf(launch, flag) ?? [])) {
    const base = join(dirname(beside), 'healthcheck-client');
    const files = { certFile: `${base}.crt`, keyFile: `${base}.key` };
    if ((await pathExists(files.certFile)) && (await pathExists(files.keyFile))) return files;
  }
  return undefined;
}
