import { createPrivateKey, createPublicKey, generateKeyPairSync, X509Certificate } from 'node:crypto';
import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { readTextIfPresent, syncDirectory, writeTextDurably } from '../../base/files/durable-file.ts';
import {
  certificateProblem,
  fingerprintOf,
  FORMER_VERSION,
  mergeAgents,
  parseAgents,
  updateAgent,
  type KnownAgent,
} from './known-agents.ts';
import { identityFiles, readIdentity, requireIntactKey, writeAgents } from './own-identity.ts';

export interface NewIdentity {
  /** `agent.stateDir`. Must exist, and belong to the user that calls. */
  readonly stateDir: string;
  /** `agent.name` */
  readonly name: string;
  /** Where the peers of this agent reach it: `wss://host:port`. */
  readonly url: string;
  /**
   * The list of known agents (`agents.pem`) of a cluster that lost all its hosts. The new hosts then trust the copies of
   * snapshots that the old ones signed. The old hosts do not become peers.
   */
  readonly formerAgents?: string;
}

/**
 * Makes the key and the certificate of this host, if they are missing. All files have mode 0600. Can be repeated after a
 * failure, also with another URL.
 *
 * @returns The fingerprint of the certificate: SHA-256 in lower-case hex.
 * @throws {AgentError} `CONFIG_INVALID` if the host has a damaged key or a certificate for another name, or if
 *   `formerAgents` is not a list of agents.
 */
export async function createIdentity(wanted: NewIdentity): Promise<{ readonly fingerprint: string }> {
  const { stateDir, name, url } = wanted;
  const { certFile, keyFile } = identityFiles(stateDir);
  await mkdir(dirname(keyFile), { recursive: true, mode: 0o700 });
  await syncDirectory(stateDir);
  await requireIntactKey(stateDir, name);
  const key = (await readTextIfPresent(keyFile)) ?? (await writeNewKey(keyFile));
  const certificate = (await readTextIfPresent(certFile)) ?? (await writeCertificate(certFile, key, name));
  const problem = certificateProblem(new X509Certificate(certificate), name);
  if (problem !== undefined)
    throw new AgentError('CONFIG_INVALID', `${certFile} does not fit the agent ${name}: ${problem}`);
  const known = (await readIdentity(stateDir))?.agents ?? [];
  const withSelf = updateAgent(known, { name, url, certificate });
  const { agents, isChanged } = mergeAgents(withSelf, formerAgentsOf(wanted), name);
  if (isChanged || withSelf !== known) await writeAgents(stateDir, agents);
  return { fingerprint: fingerprintOf(certificate) };
}

function formerAgentsOf({ formerAgents }: NewIdentity): readonly KnownAgent[] {
  if (formerAgents === undefined) return [];
  try {
    return parseAgents(formerAgents).map(({ name, certificates }) => ({
      name,
      version: FORMER_VERSION,
      certificates,
    }));
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    throw new AgentError('CONFIG_INVALID', 'the list of former agents is damaged', { cause });
  }
}

async function writeNewKey(path: string): Promise<string> {
  const { privateKey } = generateKeyPairSync('ec', { namedCurve: 'P-256' });
  const key = privateKey.export({ type: 'pkcs8', format: 'pem' }).toString();
  await writeTextDurably(path, key);
  return key;
}

async function writeCertificate(path: string, key: string, name: string): Promise<string> {
  // On demand: the library is large, and only a new host needs it.
  const { makeCertificate } = await import('./make-certificate.ts');
  const privateKey = createPrivateKey(key);
  const certificate = await makeCertificate(name, { privateKey, publicKey: createPublicKey(privateKey) });
  await writeTextDurably(path, certificate);
  return certificate;
}
