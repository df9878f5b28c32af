import { readFile } from 'node:fs/promises';
import { formatAgents } from '../../identity/known-agents.ts';
import { readIdentity } from '../../identity/own-identity.ts';
import { recoveryPathOf, recoveryText } from '../../identity/recovery-file.ts';
import { compareFile } from '../../install/compare-file.ts';
import type { InstallFile } from '../../install/install-layout.ts';
import { writeInstallFile } from '../../install/write-install-file.ts';
import type { ChosenConfig } from './choose-config.ts';

/**
 * Writes what a new host needs to take the place of this one: the configuration, and the certificates of the agents. It
 * contains no secrets.
 */
export async function writeRecoveryFile(
  { path, config }: ChosenConfig,
  signal: AbortSignal,
): Promise<{ path: string; isNew: boolean }> {
  const { name, stateDir } = config.agent;
  const agents = formatAgents((await readIdentity(stateDir))?.agents ?? []);
  const file: InstallFile = {
    path: recoveryPathOf(name),
    mode: 0o644,
    content: { text: recoveryText(name, await readFile(path, 'utf8'), agents) },
  };
  const isNew = (await compareFile(file, signal)) !== 'same';
  if (isNew) await writeInstallFile(file, signal);
  return { path: file.path, isNew };
}
