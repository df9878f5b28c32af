import { createPrivateKey, X509Certificate } from 'node:crypto';
import { dirname, join } from 'node:path';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { readTextIfPresent, writeTextDurably } from '../../base/files/durable-file.ts';
import { copyFromPeer, formatTooNew, setAsideCommand, unusableState } from '../../base/files/state-file.ts';
import { shellWord } from '../../base/text/shell-word.ts';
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
    // A stored list always contains this host.
    if (text === '') throw new Error('the file is empty');
    return { files, agents: parseAgents(text) };
  } catch (cause) {
    if (cause instanceof AgentError) throw formatTooNew(files.caFile, cause.message);
    const wayOut = `${copyFromPeer(files.caFile)}. If there is no other host, run ${setAsideCommand(files.caFile)} and \`lifeboat init\``;
    throw unusableState(files.caFile, { state: 'damaged', problem: messageOf(cause) }, wayOut);
  }
}

/**
 * Checks the key and the certificate of this host. Accepts that they are missing.
 *
 * @throws {AgentError} `CONFIG_INVALID` with the damaged file and the way to a new key.
 */
export async function requireIntactKey(stateDir: string, name: string): Promise<void> {
  const { keyFile, certFile } = identityFiles(stateDir);
  const parsers = [
    [keyFile, (text: string) => createPrivateKey(text)],
    [certFile, (text: string) => new X509Certificate(text)],
  ] as const;
  for (const [path, parse] of parsers) {
    const text = await readTextIfPresent(path);
    try {
      if (text !== undefined) parse(text);
    } catch (cause) {
      const wayOut =
        `Run ${setAsideCommand(dirname(path))}. On another host, run \`lifeboat invite ${name} --replace-key\`, and run the printed command here. ` +
        `If there is no other host, run only \`rm ${shellWord(keyFile)} ${shellWord(certFile)}\` and \`lifeboat init\``;
      const message = `${path} is damaged (${messageOf(cause)}), so this host needs a new key. ${wayOut}`;
      throw new AgentError('CONFIG_INVALID', message, { cause, details: { path } });
    }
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
