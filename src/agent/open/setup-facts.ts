import { hostFacts, type HostFacts } from '../../formats/host-facts.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { findEtcdToStart } from '../../host/discovery/next-settings.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import { settingsCheck } from '../parts/settings.ts';

/** Reads which members etcd's configuration names, also while etcd is stopped, and how agents are added. */
export async function readSetupFacts(
  config: Config,
  supervisor: Supervisor,
  signal: AbortSignal,
): Promise<Pick<HostFacts, 'configuredMembers' | 'usesTokens'>> {
  // The check of the supervisor reports one that does not respond.
  const next = await findEtcdToStart(settingsCheck(config, supervisor), signal).catch(() => undefined);
  signal.throwIfAborted();
  const entries = next?.settings.initialCluster;
  const members =
    entries &&
    [...new Set(entries.map(({ name }) => name))].map((name) => ({
      name,
      peerUrls: entries.filter((entry) => entry.name === name).map(({ url }) => url),
    }));
  // A typing error in this setting must not make all facts of this host invalid.
  const { data: configuredMembers } = hostFacts.shape.configuredMembers.safeParse(members);
  return {
    ...(configuredMembers === undefined ? {} : { configuredMembers }),
    ...(config.mesh.tls?.isPinned === true ? { usesTokens: true } : {}),
  };
}
