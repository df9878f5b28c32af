import { join } from 'node:path';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import { formatAgents, parseAgents, type KnownAgent } from './known-agents.ts';

/** The key of an agent and the agents that it knows, without a CA. */
export interface OwnIdentity {
  readonly files: IdentityFiles;
  /** All agents of the cluster, including this one. */
  readonly agents: readonly KnownAgent[];
}

/** The files have the roles of `mesh.tls`. */
export interface IdentityFiles {
  /** The certificates of all known agents. See `formatAgents`. */
  readonly caFile: string;
  readonly certFile: string;
  readonly keyFile: string;
}

export function identityFiles(stateDir: string): IdentityFiles {
  const directory = join(stateDir, 'identity');
  return {
    caFile: join(directory, 'agents.pem'),
    certFile: join(directory, 'certificate.pem'),
    keyFile: join(directory, 'key.pem'),
  };
}

/**
 * Reads the identity that `createIdentity` made. Returns `undefined` if there is none.
 *
 * @throws {AgentError} `STATE_DAMAGED`, and the errors of the file system.
 */
export async function readIdentity(stateDir: string): Promise<OwnIdentity | undefined> {
  const files = identityFiles(stateDir);
  const text = await readTextIfPresent(files.caFile);
  if (text === undefined) return undefined;
  try {
    return { files, agents: parseAgents(text) };
  } catch (cause) {
    throw new AgentError('STATE_DAMAGED', `${files.caFile}: ${messageOf(cause)}`, { cause });
  }
}

/**
 * Replaces the list of known agents. After a crash, the old or the new list is complete.
 *
 * @throws {Error} for a list that could not be read again. The old one stays then.
 */
export async function writeAgents(stateDir: string, agents: readonly KnownAgent[]): Promise<void> {
  const text = formatAgents(agents);
  parseAgents(text);
  await writeTextDurably(identityFiles(stateDir).caFile, text);
}
