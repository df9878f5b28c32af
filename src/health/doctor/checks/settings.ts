import type { FoundEtcd } from '../../../host/discovery/member/find-etcd.ts';
import {
  compareSettings,
  type ConfiguredEtcd,
  type RunningFacts,
} from '../../../host/discovery/mismatches/compare-settings.ts';
import { fail, ok, warn, type Check } from './check.ts';

export const SETTINGS_HINT = 'Correct the section `etcd`. `lifeboat config init` shows the right values.';

/**
 * Checks that the `etcd` section of the configuration matches the running etcd. A restore uses this
 * section.
 */
export function checkSettings(
  etcd: ConfiguredEtcd,
  found: Pick<FoundEtcd, 'pid' | 'settings' | 'unknown' | 'contained'>,
  facts: Omit<RunningFacts, 'process'> = {},
  isRoot = false,
): Check {
  const id = 'etcd.settings';
  const differences = compareSettings(etcd, { ...facts, process: found });
  const process = `process ${found.pid ?? '?'}`;
  if (differences.length > 0) {
    return fail(
      id,
      `the configuration does not match etcd (${process}): ${differences.join('; ')}`,
      SETTINGS_HINT,
    );
  }
  // No command shows more of a container. `supervisor.sight` and `etcd.member` check its data and its endpoint.
  if (found.contained)
    return ok(id, `memberName and peerUrls match etcd (${process}), which runs in a container`);
  if (found.unknown.length > 0) {
    return warn(
      id,
      `the settings of etcd (${process}) could not be read completely: ${found.unknown.join('; ')}`,
      isRoot
        ? 'Compare the section `etcd` with the settings of etcd yourself.'
        : 'Run `lifeboat doctor` as root.',
    );
  }
  return ok(id, `memberName, peerUrls, dataDir, walDir and endpoint match etcd (${process})`);
}
