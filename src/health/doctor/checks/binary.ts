import { isUntested } from '../../../host/discovery/programs/etcd-release.ts';
import { fail, ok, warn, type Check } from './check.ts';

export interface EtcdProgram {
  readonly version: string | undefined;
  readonly problem?: string;
  /** It is the agent's copy of the program in the image of a pod or a container. */
  readonly isCopy?: boolean;
}

/** Checks that the installed etcd program has the same version as the running etcd, and that its release is tested. */
export function checkBinary(program: EtcdProgram, runningVersion: string | undefined): Check {
  const id = 'etcd.binary';
  if (program.problem !== undefined && program.isCopy === true)
    return fail(
      id,
      program.problem,
      'Test restores, the replay of logs and `member rejoin` need the program.',
    );
  if (program.problem !== undefined) {
    return fail(
      id,
      `cannot read the version of the etcd program: ${program.problem}`,
      'Set `etcd.binary` to the absolute path of the etcd program that the unit starts.',
    );
  }
  if (program.version === undefined) {
    return warn(
      id,
      'the etcd program is not in PATH, so its version is unknown while etcd is stopped',
      'Set `etcd.binary` to the absolute path of the etcd program.',
    );
  }
  if (runningVersion !== undefined && runningVersion !== program.version) {
    if (program.isCopy === true) {
      const found = `etcd ${runningVersion} is running, but its manifest starts etcd ${program.version}`;
      return warn(
        id,
        found,
        'Wait until the kubelet has restarted etcd. If it does not, see `journalctl -u kubelet`.',
      );
    }
    return warn(
      id,
      `etcd ${runningVersion} is running, but etcd ${program.version} is installed`,
      'Restart etcd to finish its upgrade, or correct `etcd.binary`.',
    );
  }
  if (isUntested(program.version)) {
    return warn(
      id,
      `etcd ${program.version} is newer than the releases tested with this agent`,
      'Install a newer release of etcd-lifeboat. A restore on this host needs `--allow-untested-etcd`.',
    );
  }
  return ok(id, `etcd ${program.version}${program.isCopy === true ? ', a copy from its image' : ''}`);
}
