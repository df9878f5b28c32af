import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { openFiles } from '../../backup/offsite/copy-files.ts';
import { dataNameOf } from '../../backup/offsite/copy-names.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import type { OffsiteCopy } from '../../backup/offsite/offsite-copy.ts';
import { readIdentities } from '../../backup/sealing/read-identities.ts';
import { openSealed } from '../../backup/sealing/sealed-file.ts';
import { RemoteCalls } from '../../backup/stores/remote-calls.ts';
import { locationOf } from '../../backup/stores/remote-settings.ts';
import { AgentError } from '../../base/agent-error.ts';
import type { IncludedFiles } from '../../formats/included-files.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { Kit } from '../../host/config/parse-kit.ts';
import type { Session } from '../session.ts';
import { readSecretFile } from '../snapshot/read-secret-file.ts';
import { interruptedBy } from '../stop-signals.ts';
import { readKit } from './read-kit.ts';
import { unpackKit, type KitFiles } from './unpack-kit.ts';

export interface KitOptions extends KitFiles {
  readonly identityFile?: string;
}

/** What is enough to list the store of a kit, and to open its copies. */
export interface OpenKit extends Pick<
  OffsiteContext,
  'store' | 'location' | 'identity' | 'lineage' | 'threadProgram' | 'isReader'
> {
  readonly kit: Kit;
  readonly identities: readonly string[];
  /** Private, and removed afterwards. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

/** A host without a history finds `latest` in this way. */
export const NEW_HOST = { lineage: () => 'unknown' as const };

/**
 * Runs `work` with the store of a recovery kit. Needs no agent and no configuration.
 *
 * @throws {AgentError} `USAGE` without a needed key, and the errors of `readKit`, `readIdentities` and `unpackKit`.
 */
export async function withKit<T>(
  session: Session,
  file: string,
  options: KitOptions,
  work: (open: OpenKit) => Promise<T>,
): Promise<T> {
  const { signals, endNow, remoteProgram } = session.surroundings;
  const kit = await readKit(session, file);
  const { identityFile } = options;
  if (identityFile === undefined && kit.offsite.encryptTo.length > 0)
    throw new AgentError(
      'USAGE',
      'the copies are encrypted: name the secret key of age with --identity-file',
    );
  const identities =
    identityFile === undefined ? [] : readIdentities(await readSecretFile(session, identityFile));
  using stop = interruptedBy(['SIGTERM', 'SIGINT', 'SIGHUP'], signals, () => {
    endNow(1);
  });
  const scratch = await mkdtemp(join(tmpdir(), 'lifeboat-kit-'));
  try {
    const { settings, identity } = await unpackKit(session, kit, { ...options, scratch });
    const [store, location] = [new RemoteCalls(remoteProgram, settings), locationOf(settings)];
    const reader = { ...NEW_HOST, store, location, identity, threadProgram: remoteProgram, isReader: true };
    return await work({ ...reader, kit, identities, scratch, signal: stop.signal });
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

/** Returns the path of the decrypted snapshot. Throws the errors of `downloadFile` and `openSealed`. */
export async function downloadSnapshot(
  { store, threadProgram, identities, scratch, signal }: OpenKit,
  copy: CopyManifest,
): Promise<string> {
  const [from, to] = [join(scratch, 'copy'), join(scratch, 'snapshot.db')];
  await store.downloadFile(
    { name: dataNameOf(copy), sizeBytes: copy.stored.sizeBytes, to: from },
    { signal },
  );
  const content = { sizeBytes: copy.sizeBytes, sha256: copy.sha256 };
  await openSealed(threadProgram, { from, sealed: copy.stored, to, content, identities }, { signal });
  return to;
}

/** See `openFiles`. */
export async function downloadFiles(open: OpenKit, copy: OffsiteCopy): Promise<IncludedFiles | undefined> {
  const { identities, scratch, signal } = open;
  return await openFiles(open, { copy, identities, scratchPath: join(scratch, 'files.json') }, signal);
}
