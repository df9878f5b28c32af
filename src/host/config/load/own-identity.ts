import { systemCodeOf } from '../../../base/errors/agent-error.ts';
import { fingerprintOf } from '../../identity/known-agents.ts';
import { identityFiles, readIdentity, type OwnIdentity } from '../../identity/own-identity.ts';
import type { Config, ConfigSections } from '../sections/config-schema.ts';

interface Sections {
  readonly agent?: ConfigSections['agent'] | undefined;
  readonly mesh?: ConfigSections['mesh'] | undefined;
}

/** Whether the section leaves it to the agent to know its peers: it names neither peers nor a way to authenticate them. */
export function usesOwnIdentity({ peers, secretFile, tls }: Config['mesh']): boolean {
  return peers.length === 0 && secretFile === undefined && tls === undefined;
}

/**
 * Reads the identity of this host if the configuration uses it. Returns `undefined` if there is none. Users who cannot
 * read the state directory get no peers: their commands need only other sections.
 *
 * @throws {AgentError} `STATE_DAMAGED`
 */
export async function readUsedIdentity({ agent, mesh }: Sections): Promise<OwnIdentity | undefined> {
  if (agent === undefined || mesh === undefined || !usesOwnIdentity(mesh)) return undefined;
  try {
    return await readIdentity(agent.stateDir);
  } catch (error) {
    if (systemCodeOf(error) !== 'EACCES') throw error;
    return { files: identityFiles(agent.stateDir), agents: [] };
  }
}

/** Adds the own certificate and the learned peers, in place of `mesh.tls` and `mesh.peers`. */
export function withIdentity(config: Config, identity: OwnIdentity | undefined): Config {
  const { agent, mesh } = config;
  if (identity === undefined || !usesOwnIdentity(mesh)) return config;
  const peers = identity.agents.flatMap(({ name, url, certificates: [certificate] }) =>
    name === agent.name || url === undefined
      ? []
      : [{ name, url, certificateSha256: fingerprintOf(certificate) }],
  );
  return { ...config, mesh: { ...mesh, peers, tls: { ...identity.files, isPinned: true } } };
}
