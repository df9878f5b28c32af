import { basename } from 'node:path';
import { directoriesOf } from '../../../etcd/data-directory/paths.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import { configFileOf } from '../../discovery/launch/launch.ts';
import { withConfiguredPaths } from '../../discovery/mismatches/same-paths.ts';
import { settingsOnHost } from '../../discovery/pods/pod-etcd.ts';
import { isBelowAny, realPathOf } from '../../procfs/files-below.ts';
import type { CommonSupervisorOptions } from '../../supervisor/supervisor.ts';
import { launchInside, toHostOf, volumesOf } from './container-facts.ts';

export const REMOVED_AT_STOP = 'is removed when it stops (--rm), so the agent could not start it again';

type Directories = Pick<CommonSupervisorOptions, 'dataDir' | 'walDir'>;
type EtcdOnHost = Awaited<ReturnType<typeof settingsOnHost>>;

/**
 * Returns the etcd that a container starts, with the paths of the host. `undefined` if a script
 * starts it, or if its configuration file is on no volume.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the configuration file of etcd.
 */
export async function nextEtcdOf(facts: ContainerFacts): Promise<EtcdOnHost | undefined> {
  const inside = launchInside(facts);
  if (basename(inside.argv[0] ?? '') !== 'etcd') return undefined;
  const etcd = await settingsOnHost(inside, toHostOf(facts));
  return configFileOf(inside) !== undefined && etcd.configFile === undefined ? undefined : etcd;
}

/** Returns why a container would not start on the restored data, as the end of a sentence. */
export async function findContainerProblem(
  facts: ContainerFacts,
  configured: Directories,
): Promise<string | undefined> {
  return facts.HostConfig.AutoRemove ? REMOVED_AT_STOP : await findOtherData(facts, configured);
}

/** Says how the directories of a container differ from the configured ones, as the end of a sentence. */
export async function findOtherData(
  facts: ContainerFacts,
  configured: Directories,
): Promise<string | undefined> {
  const volumes = await Promise.all(volumesOf(facts).map((path) => realPathOf(path)));
  for (const path of directoriesOf(configured))
    if (!isBelowAny(await realPathOf(path), volumes)) return `has no volume with ${path}`;
  const next = await nextEtcdOf(facts);
  if (next === undefined) return undefined;
  const settings = await withConfiguredPaths(configured, next.settings);
  const key = (['dataDir', 'walDir'] as const).find((each) => settings[each] !== configured[each]);
  return key && `uses ${settings[key] ?? 'none'}, but etcd.${key} is ${configured[key] ?? 'not set'}`;
}
