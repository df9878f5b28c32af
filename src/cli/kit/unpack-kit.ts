import { writeFile } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { remoteSettingsOf } from '../../agent/parts/settings.ts';
import type { RemoteSettings } from '../../backup/stores/remote-settings.ts';
import { AgentError } from '../../base/agent-error.ts';
import type { Kit } from '../../host/config/parse-kit.ts';
import type { MeshIdentity } from '../../mesh/agent-signature.ts';
import type { Session } from '../session.ts';
import { readCaOption } from '../setup/offsite-options.ts';
import { readBucketCredentials } from '../setup/offsite-settings.ts';

/** The options that name the other files of a kit. */
export interface KitFiles {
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
export async function unpackKit(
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
