import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { installedPrefixOf } from './adapt-unit.ts';
import { NPM_COPY_PREFIX, npmPackageOf, readNpmPackage } from './npm-package.ts';
import { planInstall, type InstallPlan } from './plan-install.ts';

/** In the order in which systemd searches them. */
const UNIT_DIRECTORIES = ['/etc', '/usr/local/lib', '/usr/lib', '/lib'].map((top) => `${top}/systemd/system`);

/** What a program from npm must install before the agent can run. Empty for the .deb and the tarball. */
export interface NpmInstall {
  readonly installation?: InstallPlan;
  /** A unit of the agent from a package or from the operator. It stays, and starts its own program. */
  readonly otherUnit?: string;
}

/**
 * Plans what a package would install: the program, its units, the drop-ins for etcd and the polkit rule. Changes nothing.
 *
 * @throws {AgentError} as `readNpmPackage` and `planInstall`.
 */
export async function planNpmInstall(programFile: string, signal: AbortSignal): Promise<NpmInstall> {
  const root = npmPackageOf(programFile);
  if (root === undefined) return {};
  const otherUnit = await findOtherUnit();
  if (otherUnit !== undefined) return { otherUnit };
  // As in the .deb. For another unit or user, the setup adds files to these.
  const input = { prefix: NPM_COPY_PREFIX, unit: 'etcd.service', user: 'etcd' };
  const plan = await planInstall(await readNpmPackage(root), input, signal);
  return { installation: { ...plan, createsUser: false } };
}

async function findOtherUnit(): Promise<string | undefined> {
  for (const directory of UNIT_DIRECTORIES) {
    const path = `${directory}/lifeboat.service`;
    const text = await readTextIfPresent(path);
    if (text !== undefined) return installedPrefixOf(text) === NPM_COPY_PREFIX ? undefined : path;
  }
  return undefined;
}
