import { X509Certificate } from 'node:crypto';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { collect, mapInBatches } from '../../../base/tasks/batches.ts';
import { textToSign } from '../../../formats/offsite/copy-manifest.ts';
import { parseEndorsement } from '../../../formats/offsite/endorsement.ts';
import { fingerprintOf, parseAgents } from '../../../host/identity/known-agents.ts';
import { SignatureCheck } from '../../../mesh/signature-check.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import { CALLS_AT_ONCE, type StoreSession } from '../../stores/thread/store-session.ts';
import { endorsementsPrefixOf } from '../store/copy-names.ts';
import type { AgentKey, Endorsement } from './extend-trust.ts';

// Whoever can write to the store can fill it. A cluster stores one file for each key and each change of its hosts.
const MAX_KEYS = 512;
const MAX_LISTED_PER_KEY = 10_000;
const MAX_READ_PER_KEY = 256;
const MAX_REMEMBERED = 4096;

/** No host changes a file, so each is read once. `undefined`: it is not a valid endorsement. */
export type SeenEndorsements = Map<string, Endorsement | undefined>;

/** Returns all keys in a text of `formatAgents`. Throws like `parseAgents`. */
export function keysIn(agents: string): AgentKey[] {
  return parseAgents(agents).flatMap(({ name, certificates }) =>
    certificates.map((certificate) => ({ name, certificate, certificateSha256: fingerprintOf(certificate) })),
  );
}

/**
 * Reads the endorsements of these keys, then those of the keys that they name, and so on. The files of strangers are
 * never read.
 *
 * @throws {AgentError} The errors of `readEndorsementsOf`.
 */
export async function readEndorsements(
  session: StoreSession,
  first: readonly AgentKey[],
  seen: SeenEndorsements,
): Promise<Endorsement[]> {
  const found: Endorsement[] = [];
  const asked = new Set<string>();
  const isNew = ({ certificateSha256: key }: AgentKey): boolean =>
    asked.size < MAX_KEYS && !asked.has(key) && asked.add(key).has(key);
  for (let keys = first.filter(isNew); keys.length > 0;) {
    const read = await collect(
      mapInBatches(keys, CALLS_AT_ONCE, (key) => readEndorsementsOf(session, key, seen)),
    );
    found.push(...read.flat());
    keys = read.flat().flatMap((each) => each.keys.filter(isNew));
  }
  return found;
}

/**
 * Returns the valid endorsements of one key, the oldest first.
 *
 * @throws {AgentError} The errors of `StoreSession`, also for a fault of the server in one file: it can have a distrust.
 */
export async function readEndorsementsOf(
  session: StoreSession,
  by: AgentKey,
  seen: SeenEndorsements,
): Promise<Endorsement[]> {
  const files: RemoteFile[] = [];
  for await (const file of session.scan(endorsementsPrefixOf(by.certificateSha256))) {
    if (files.push(file) === MAX_LISTED_PER_KEY) break;
  }
  if (seen.size > MAX_REMEMBERED) seen.clear();
  // The oldest, so that later files cannot hide them.
  const oldest = files.sort((a, b) => a.storedAtMs - b.storedAtMs).slice(0, MAX_READ_PER_KEY);
  const found: Endorsement[] = [];
  for (const file of oldest) {
    const endorsement = await readOne(session, { file, by }, seen);
    if (endorsement !== undefined) found.push(endorsement);
  }
  return found;
}

async function readOne(
  session: StoreSession,
  { file, by }: { readonly file: RemoteFile; readonly by: AgentKey },
  seen: SeenEndorsements,
): Promise<Endorsement | undefined> {
  const version = `${file.name} ${file.sizeBytes} ${file.storedAtMs}`;
  if (seen.has(version)) return seen.get(version);
  const read = await session.readText(file.name);
  if (read === undefined) return undefined;
  if ('failure' in read) {
    if (read.failure.kind === 'fault') throw new AgentError(read.failure.code, read.failure.message);
    return undefined;
  }
  seen.set(version, check(read.text, by, file.storedAtMs));
  return seen.get(version);
}

function check(text: string, by: AgentKey, storedAtMs: number): Endorsement | undefined {
  const parsed = parseEndorsement(text);
  if (!parsed.ok) return undefined;
  const { agents, distrusted, at, signature } = parsed.manifest;
  const tls = { cas: [new X509Certificate(by.certificate)], isPinned: true, ownSha256: '' };
  const signed = { text: textToSign(parsed.manifest), by: by.name, atMs: Date.parse(at) };
  if (new SignatureCheck({ self: '', tls }, []).findProblem(signed, signature) !== undefined)
    return undefined;
  try {
    return { by, keys: keysIn(agents), distrusted, storedAtMs };
  } catch {
    // One host with a wrong list must not end the use of the store.
    return undefined;
  }
}
