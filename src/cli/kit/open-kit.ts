import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { tmpdir } from 'node:os';
import { remoteSettingsOf } from '../../agent/parts/settings.ts';
import { dataNameOf } from '../../backup/offsite/store/copy-names.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import type { OffsiteCopy } from '../../backup/offsite/store/offsite-copy.ts';
import { openFiles } from '../../backup/offsite/stored-copies/copy-files.ts';
import { readIdentities } from '../../backup/sealing/read-identities.ts';
import { openSealed } from '../../backup/sealing/sealed-file.ts';
import { locationOf, type RemoteSettings } from '../../backup/stores/remote/remote-settings.ts';
import { RemoteCalls } from '../../backup/stores/thread/remote-calls.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { IncludedFiles } from '../../formats/snapshot/included-files.ts';
import type { Kit } from '../../host/config/offsite/parse-kit.ts';
import type { MeshIdentity } from '../../mesh/agent-signature.ts';
import type { Session } from '../session.ts';
import { readCaOption } from '../setup/offsite-options.ts';
import { readBucketCredentials } from '../setup/offsite-settings.ts';
import { readSecretFile } from '../snapshot/choose/read-secret-file.ts';
import { interruptedBy } from '../stop-signals.ts';
import { readKit } from './read-kit.ts';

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

/** The options that name the other files of a kit. */
interface KitFiles {
  readonly s3Credentials?: string;
  readonly s3Ca?: string;
  readonly ca?: string;
  readonly secretFile?: string;
}

type Unpacking = KitFiles & { readonly scratch: string };

/**
 * Returns the store and the signers of a kit as an agent has them. Writes the files that they name into `scratch`.
 *
 * @throws {AgentError} `USAGE` if the kit lacks a file; as `readCaOption` and `readBucketCredentials`.
 */
async function unpackKit(
  session: Session,
  kit: Kit,
  files: Unpacking,
): Promise<{ readonly settings: RemoteSettings; readonly identity: MeshIdentity }> {
  const identity = {
    self: '',
    peers: [],
    signers: () => kit.signers,
    ...(await signersOf(session, kit, files)),
  };
  const settings = remoteSettingsOf(kit.offsite);
  if (!('s3' in settings)) return { settings, identity };
  const { caFile, credentialsFile, ...s3 } = settings.s3;
  const ca = (await readCaOption(session, files.s3Ca)) ?? kit.settings.ca;
  const credentials = await readBucketCredentials(session, files.s3Credentials);
  if (caFile !== undefined && ca === undefined) throw lacks(kit, 'the CA of the bucket', '--s3-ca');
  if (credentialsFile !== undefined && credentials === undefined)
    throw lacks(kit, 'the credentials of the bucket', '--s3-credentials');
  const paths = {
    ...(ca === undefined ? {} : { caFile: await write(files, 's3-ca.pem', ca) }),
    ...(credentials === undefined
      ? {}
      : { credentialsFile: await write(files, 's3-credentials', credentials) }),
  };
  return { settings: { s3: { ...s3, ...paths } }, identity };
}

/** This command signs nothing, so it has no certificate and no key of its own. */
async function signersOf(
  { surroundings }: Session,
  kit: Kit,
  files: Unpacking,
): Promise<Pick<MeshIdentity, 'tls' | 'secretFile'>> {
  if (kit.agents !== undefined) {
    const caFile = await write(files, 'agents.pem', kit.agents);
    return { tls: { caFile, certFile: caFile, keyFile: '', isPinned: true } };
  }
  if (kit.mesh.tls === undefined) {
    if (files.secretFile === undefined) throw lacks(kit, 'the secret of the agents', '--secret-file');
    return { secretFile: resolve(surroundings.workingDirectory, files.secretFile) };
  }
  if (files.ca === undefined) throw lacks(kit, 'the CA of the agents', '--ca');
  const caFile = resolve(surroundings.workingDirectory, files.ca);
  return { tls: { caFile, certFile: caFile, keyFile: '' } };
}

function lacks({ path }: Kit, what: string, option: string): AgentError {
  return new AgentError(
    'USAGE',
    `the kit also needs ${what}, which ${path} does not contain: add ${option} FILE`,
  );
}

async function write({ scratch }: Unpacking, name: string, text: string): Promise<string> {
  const path = join(scratch, name);
  await writeFile(path, text, { mode: 0o600 });
  return path;
}
