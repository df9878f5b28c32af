import { shellWord } from '../../../base/text/shell-word.ts';
import { fail, ok, warn, worstOf, type Check, type CheckId } from './check.ts';

/** The content of a certificate, its key and its CA file. */
export interface CertificateFacts {
  readonly certFile: string;
  readonly keyFile: string;
  readonly caFile: string;
  /** Files that cannot be read or parsed. */
  readonly problems: readonly string[];
  readonly validFromMs?: number;
  readonly validToMs?: number;
  /** The latest expiry time of the CAs that signed the certificate. */
  readonly caValidToMs?: number;
  readonly keyFits?: boolean;
  /** Mode bits of the key file. */
  readonly keyMode?: number;
  readonly names?: string;
  /** Whether the certificate contains the required DNS name. */
  readonly isNamed?: boolean;
  /** The OIDs of the extended key usage. Absent if the certificate has none and so allows every use. */
  readonly uses?: readonly string[];
  /** Whether a CA in the CA file signed the certificate. */
  readonly chains?: boolean;
}

interface Requirements {
  readonly id: CheckId;
  /** The DNS name that the certificate must contain, if any. */
  readonly name?: string;
  readonly uses: readonly ('server' | 'client')[];
  /** Whether a CA in the CA file must have signed the certificate. */
  readonly chain: boolean;
  readonly nowMs: number;
  /** How to renew the certificate, if the tool that made it is known. */
  readonly renewal?: string;
}

const WARN_BEFORE_MS = 30 * 86_400_000;
const OIDS = { server: '1.3.6.1.5.5.7.3.1', client: '1.3.6.1.5.5.7.3.2' } as const;
const RENEW = 'Renew it and replace the file. The agent loads the new file without a restart.';

/** Checks the name, signature, key, usage and expiry of a certificate. */
export function checkCertificate(facts: CertificateFacts, requirements: Requirements): Check {
  const { id } = requirements;
  if (facts.problems.length > 0) {
    return fail(
      id,
      facts.problems.join('; '),
      "Install the files named above, readable for the agent's user. docs/operations.md describes how to create them.",
    );
  }
  return worstOf(id, [
    ...identityResults(facts, requirements),
    ...usageResults(facts, requirements),
    ...expiryResults(facts, requirements),
  ]);
}

function identityResults(facts: CertificateFacts, { id, name, chain }: Requirements): Check[] {
  const results: Check[] = [];
  const { certFile, keyFile, caFile } = facts;
  if (facts.keyFits === false) {
    results.push(
      fail(
        id,
        `${keyFile} is not the key of ${certFile}`,
        'Install the certificate and the key that were created together.',
      ),
    );
  }
  if (name !== undefined && facts.isNamed !== true) {
    const found = `${certFile} is not valid for ${name}: its alternative names are ${facts.names ?? 'none'}`;
    results.push(
      fail(id, found, `Create a certificate with \`subjectAltName=DNS:${name}\`, or correct \`agent.name\`.`),
    );
  }
  if (chain && facts.chains === false) {
    const found = `${certFile} was not signed by a CA in ${caFile}`;
    results.push(
      fail(
        id,
        found,
        `Use certificates from the same CA on all hosts. Details: \`openssl verify -CAfile ${shellWord(caFile)} ${shellWord(certFile)}\`.`,
      ),
    );
  }
  return [...results, ...keyModeResults(facts, id)];
}

/** Access for the group is allowed: it is a common way to share the key with the agent. */
function keyModeResults({ keyFile, keyMode = 0 }: CertificateFacts, id: CheckId): Check[] {
  if ((keyMode & 0o007) === 0) return [];
  const mode = (keyMode & 0o777).toString(8).padStart(4, '0');
  return [
    warn(
      id,
      `every user on this host can read the key ${keyFile} (mode ${mode})`,
      `Run \`chmod 600 ${shellWord(keyFile)}\`.`,
    ),
  ];
}

function usageResults({ uses, certFile }: CertificateFacts, requirements: Requirements): Check[] {
  if (uses === undefined) return [];
  const missingUses = requirements.uses.filter((use) => !uses.includes(OIDS[use]));
  if (missingUses.length === 0) return [];
  const found = `${certFile} is not valid for ${missingUses.map((use) => `${use}s`).join(' and ')}`;
  const wanted = requirements.uses.map((use) => `${use}Auth`).join(',');
  return [fail(requirements.id, found, `Create a certificate with \`extendedKeyUsage=${wanted}\`.`)];
}

function expiryResults(facts: CertificateFacts, { id, nowMs, renewal, chain }: Requirements): Check[] {
  const { certFile, caFile, validFromMs = nowMs, validToMs = nowMs, caValidToMs } = facts;
  const own = expiryResult(id, certFile, validToMs, nowMs);
  const results = [own.hint === undefined || renewal === undefined ? own : { ...own, hint: renewal }];
  if (validFromMs > nowMs) {
    const found = `${certFile} is not valid before ${day(validFromMs)}`;
    results.push(
      fail(id, found, 'Check the clock of this host with `timedatectl`, or create a new certificate.'),
    );
  }
  if (caValidToMs === undefined) return results;
  const ofCa = expiryResult(id, caFile, caValidToMs, nowMs);
  // Without `chain`, the other side verifies the certificate with its own file, which can have a renewed CA.
  return [...results, !chain && ofCa.status === 'fail' ? { ...ofCa, status: 'warn' } : ofCa];
}

function expiryResult(id: CheckId, file: string, endMs: number, nowMs: number): Check {
  const days = Math.floor((endMs - nowMs) / 86_400_000);
  if (endMs <= nowMs) return fail(id, `${file} expired on ${day(endMs)}`, RENEW);
  const found = `${file} expires on ${day(endMs)}, in ${daysText(days)}`;
  return endMs - nowMs < WARN_BEFORE_MS ? warn(id, found, RENEW) : ok(id, found);
}

function day(ms: number): string {
  return new Date(ms).toISOString().slice(0, 10);
}

function daysText(days: number): string {
  if (days < 1) return 'less than 1 day';
  return days === 1 ? '1 day' : `${days} days`;
}
