import { X509Certificate } from 'node:crypto';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { readPassword } from './auth-token.ts';
import type { EtcdAuth } from './connection-options.ts';
import { readTlsFile } from './tls-files.ts';

/** The settings that decide as which user the agent logs in to etcd. */
export interface LoginSettings {
  /** Takes precedence over the certificate. */
  readonly auth?: EtcdAuth;
  /** The client certificate. With `--client-cert-auth`, etcd takes its common name as the user. */
  readonly certFile?: string;
  /** Whether etcd runs with `--client-cert-auth`. `undefined` means unknown. */
  readonly usesClientCertAuth?: (signal: AbortSignal) => Promise<boolean | undefined>;
}

export interface EtcdLogin {
  readonly user: string;
  /** Missing for a login with a certificate. */
  readonly password?: string;
}

/**
 * Reads as which user the agent logs in. Returns `undefined` without a configured login.
 *
 * @throws {AgentError} `FILE_UNREADABLE` for the password file or the certificate.
 */
export async function readLogin({ auth, certFile }: LoginSettings): Promise<EtcdLogin | undefined> {
  if (auth !== undefined) return { user: auth.user, password: await readPassword(auth.passwordFile) };
  if (certFile === undefined) return undefined;
  const user = await readCommonName(certFile);
  return user === undefined ? undefined : { user };
}

async function readCommonName(path: string): Promise<string | undefined> {
  try {
    const { subject } = new X509Certificate(await readTlsFile(path)).toLegacyObject();
    // Go, and so etcd, uses the last of several common names.
    return [subject.CN].flat().at(-1);
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `${path}: ${messageOf(cause)}`, { cause, details: { path } });
  }
}
