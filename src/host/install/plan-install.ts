import { AgentError } from '../../base/errors/agent-error.ts';
import { readTextIfPresent } from '../../base/files/durable-file.ts';
import { requireStateFile, setAsideCommand } from '../../base/files/state-file.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import { installedRecord, type InstalledRecord } from '../../formats/host/installed-record.ts';
import { installedPrefixOf } from './adapt-unit.ts';
import { compareFile, type FileChange } from './compare-file.ts';
import { checkInput, type InstallInput } from './install-input.ts';
import { installLayout, recordPath, type Distribution, type InstallFile } from './install-layout.ts';
import { hasSystemd, userExists } from './service-manager.ts';

const AGENT_UNIT = '/etc/systemd/system/lifeboat.service';

/** The changes that an installation makes. */
export interface InstallPlan {
  readonly input: InstallInput;
  readonly files: readonly (InstallFile & { readonly change: FileChange })[];
  /** Files of an earlier installation that this release does not have. */
  readonly stale: readonly string[];
  readonly createsUser: boolean;
  readonly hasSystemd: boolean;
}

/**
 * Compares the distribution with the host. Changes nothing.
 *
 * @throws {AgentError} `USAGE`, or `INSTALL_REFUSED` if etcd-lifeboat is installed with another unit or prefix.
 */
export async function planInstall(
  distribution: Distribution,
  input: InstallInput,
  signal: AbortSignal,
): Promise<InstallPlan> {
  checkInput(input);
  const before = await readRecord(input.prefix);
  refuseOtherUnit(before, input);
  await refuseOtherPrefix(input);
  const files: (InstallFile & { change: FileChange })[] = [];
  for (const file of installLayout(distribution, input)) {
    files.push({ ...file, change: await compareFile(file, signal) });
  }
  const paths = new Set(files.map(({ path }) => path));
  return {
    input,
    files,
    stale: (before?.files ?? []).filter((path) => !paths.has(path)),
    createsUser: !(await userExists(input.user, signal)),
    hasSystemd: await hasSystemd(),
  };
}

/** Reports whether the plan contains any change. */
export function changesAnything(plan: InstallPlan): boolean {
  return plan.createsUser || plan.stale.length > 0 || plan.files.some(({ change }) => change !== 'same');
}

/** @throws {AgentError} `STATE_DAMAGED` if the record is invalid. */
export async function readRecord(prefix: string): Promise<InstalledRecord | undefined> {
  const path = recordPath(prefix);
  const wayOut = `Run ${setAsideCommand(path)}, then run \`lifeboat install\` with the same options as before`;
  return await requireStateFile(path, installedRecord, wayOut);
}

/** Without this check, the drop-in of the other unit would be removed. That etcd could then start during a restore. */
function refuseOtherUnit(before: InstalledRecord | undefined, { unit }: InstallInput): void {
  if (before === undefined || before.unit === unit) return;
  throw new AgentError(
    'INSTALL_REFUSED',
    `etcd-lifeboat is installed for ${before.unit}. To install it for ${unit}, run \`lifeboat uninstall\` first`,
  );
}

/** Both installations would use the same lifeboat.service, so the record of the other one would be wrong. */
async function refuseOtherPrefix({ prefix }: InstallInput): Promise<void> {
  const other = installedPrefixOf((await readTextIfPresent(AGENT_UNIT)) ?? '');
  if (other === undefined || other === prefix) return;
  throw new AgentError(
    'INSTALL_REFUSED',
    `etcd-lifeboat is installed in ${other}. Run \`${shellWord(other)}/bin/lifeboat uninstall\` first`,
  );
}
