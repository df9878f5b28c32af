import { lookAt } from '../../../base/disks/directory-access.ts';
import { realPathOf } from '../../procfs/files-below.ts';
import type { EtcdSettings } from '../launch/etcd-settings.ts';
import type { ConfiguredEtcd } from './compare-settings.ts';

/** Replaces the paths in etcd's settings by the configured ones that lead to the same directories. */
export async function withConfiguredPaths(
  configured: Pick<ConfiguredEtcd, 'dataDir' | 'walDir'>,
  settings: EtcdSettings,
): Promise<EtcdSettings> {
  const dataDir = await sameOr(configured.dataDir, settings.dataDir);
  const walDir = await sameOr(configured.walDir, settings.walDir);
  return { ...settings, dataDir, walDir };
}

async function sameOr(
  configured: string | undefined,
  actual: string | undefined,
): Promise<string | undefined> {
  if (configured === undefined || actual === undefined) return actual;
  const [one, other] = [await realOf(configured), await realOf(actual)];
  return one === other ? configured : actual;
}

async function realOf(path: string): Promise<string> {
  return await lookAt(path, () => realPathOf(path));
}
