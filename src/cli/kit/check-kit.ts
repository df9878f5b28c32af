import { mkdtemp, rm } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { chooseCopy, chooseLatest, findNewerUnusable } from '../../backup/offsite/choose-copy.ts';
import { dataNameOf } from '../../backup/offsite/copy-names.ts';
import { isTrusted, listCopiesForLatest, type OffsiteCopies } from '../../backup/offsite/list-copies.ts';
import { readIdentities } from '../../backup/sealing/read-identities.ts';
import { openSealed } from '../../backup/sealing/sealed-file.ts';
import { RemoteCalls } from '../../backup/stores/remote-calls.ts';
import { locationOf } from '../../backup/stores/remote-settings.ts';
import { formatAge } from '../../base/age.ts';
import { AgentError, asAgentError } from '../../base/agent-error.ts';
import { formatCount } from '../../base/units.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { Kit } from '../../host/config/parse-kit.ts';
import type { Session } from '../session.ts';
import { readSecretFile } from '../snapshot/read-secret-file.ts';
import { interruptedBy } from '../stop-signals.ts';
import { formatFields, indent } from '../terminal/table.ts';
import { unpackKit, type KitFiles } from './unpack-kit.ts';
import { readKit } from './read-kit.ts';

export interface KitOptions extends KitFiles {
  readonly identityFile?: string;
}

interface Checking {
  readonly kit: Kit;
  readonly identities: readonly string[];
  /** Private, and removed afterwards. */
  readonly scratch: string;
  readonly signal: AbortSignal;
}

/** A host without a history finds `latest` in this way. */
const NEW_HOST = { lineage: () => 'unknown' as const };

/**
 * Does what a recovery does, up to the restore: lists the store, checks the signatures, downloads the newest copy and
 * decrypts it. Uses nothing of this host, so that an incomplete kit also fails on a host of the cluster.
 *
 * @throws {AgentError} The error of the step that failed. Its message names the step.
 */
export async function checkKit(session: Session, file: string, options: KitOptions): Promise<number> {
  const { clock, signals, endNow } = session.surroundings;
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
    const { location, copy } = await tryKit(
      session,
      { kit, identities, scratch, signal: stop.signal },
      options,
    );
    const { id, takenAt, revision, stored } = copy;
    session.print(
      { file: kit.path, valid: true, location, copy: { id, takenAt, revision, storedBy: stored.by } },
      () => [
        `The kit with ${kit.path} works.`,
        ...indent(
          formatFields([
            ['reaches', location],
            ['trusts', `${id}, stored by ${stored.by} ${formatAge(stored.at, clock.now())}`],
            ['opens', `this copy, with revision ${formatCount(revision)}`],
          ]),
        ),
      ],
    );
    return 0;
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

async function tryKit(
  session: Session,
  { kit, identities, scratch, signal }: Checking,
  files: KitFiles,
): Promise<{ readonly location: string; readonly copy: CopyManifest }> {
  const { remoteProgram } = session.surroundings;
  const { settings, identity } = await unpackKit(session, kit, { ...files, scratch });
  const [store, location] = [new RemoteCalls(remoteProgram, settings), locationOf(settings)];
  const listed = await step(`the kit does not reach ${location}`, () =>
    listCopiesForLatest({ ...NEW_HOST, store, identity, isReader: true }, signal),
  );
  const copy = await step(`the kit reaches ${location}, but has no trusted newest copy`, () =>
    Promise.resolve(requireNewest(listed, kit)),
  );
  await step(`the kit reaches ${location} and trusts ${copy.id}, but cannot open this copy`, async () => {
    const [from, to] = [join(scratch, 'copy'), join(scratch, 'snapshot.db')];
    await store.downloadFile(
      { name: dataNameOf(copy), sizeBytes: copy.stored.sizeBytes, to: from },
      { signal },
    );
    const content = { sizeBytes: copy.sizeBytes, sha256: copy.sha256 };
    await openSealed(remoteProgram, { from, sealed: copy.stored, to, content, identities }, { signal });
  });
  return { location, copy };
}

/** Fails if the kit cannot use the newest copy. A recovery would then take an older one, and lose data. */
function requireNewest(listed: OffsiteCopies, { offsite }: Kit): CopyManifest {
  const ids = [...listed.copies.map(({ manifest }) => manifest.id), ...listed.unusable.map(({ id }) => id)];
  const lastId = ids.sort().at(-1);
  if (lastId === undefined) throw new AgentError('SNAPSHOT_UNKNOWN', 'the store has no copies');
  const latest = listed.copies.some(isTrusted)
    ? chooseLatest(listed, { ...NEW_HOST, recipients: offsite.encryptTo })
    : chooseCopy(listed, lastId);
  const newerId = findNewerUnusable(listed, latest);
  // Throws why. A copy that is only disputed or dated in the future is no fault of the kit.
  if (newerId !== undefined) chooseCopy(listed, newerId);
  return latest;
}

async function step<T>(failure: string, work: () => Promise<T>): Promise<T> {
  try {
    return await work();
  } catch (cause) {
    const { code, message, details } = asAgentError(cause);
    const advice = ADVICE[code] ?? '';
    throw new AgentError(code, `${failure}: ${message}${advice}`, { cause, details });
  }
}

const ADVICE: Partial<Record<AgentError['code'], string>> = {
  COPY_UNSIGNED: '. Check the newest recovery file of a host that runs. If that works, store it in the kit',
  NO_SPACE: '. Set TMPDIR to a directory with space for the copy and its snapshot',
};
