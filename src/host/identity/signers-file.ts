import { join } from 'node:path';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { requireStateFile, startWithout } from '../../base/files/state-file.ts';
import { signersFile, type Signers } from '../../formats/agents/signers.ts';

function pathOf(stateDir: string): string {
  return join(stateDir, 'signers.json');
}

/**
 * Returns `undefined` if this host has stored no list yet.
 *
 * @throws {AgentError} `STATE_DAMAGED`, `FORMAT_TOO_NEW`, and the errors of the file system.
 */
export async function readSigners(stateDir: string): Promise<Signers | undefined> {
  const path = pathOf(stateDir);
  const wayOut = `${startWithout(path)}. It gets the list from its peers. If there is no other host, repeat each \`lifeboat member forget --distrust\``;
  const found = await requireStateFile(path, signersFile, wayOut);
  return found === undefined ? undefined : { names: found.names, distrusted: found.distrusted };
}

/** @throws {Error} for a list that could not be read again, and the errors of the file system. The old list stays then. */
export async function writeSigners(stateDir: string, signers: Signers): Promise<void> {
  const file = signersFile.parse({ version: 1, ...signers });
  await writeTextDurably(pathOf(stateDir), `${JSON.stringify(file, undefined, 2)}\n`);
}
