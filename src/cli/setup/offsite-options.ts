import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { readPemFile } from '../../base/files/input-file.ts';
import { withoutFinalSlashes } from '../../base/text/final-slashes.ts';
import { isJsonObject } from '../../formats/earlier-releases/former-fields.ts';
import { isMixture } from '../../host/config/load/recipient-checks.ts';
import { offsiteIn, parseOffsite, type WrittenOffsite } from '../../host/config/offsite/offsite-text.ts';
import { signatureKindOf, type FormerSigners, type Kit } from '../../host/config/offsite/parse-kit.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { onlyCertificates } from '../../host/identity/bucket-ca.ts';
import { bucketCaIn } from '../../host/identity/recovery-file.ts';
import { readKit } from '../kit/read-kit.ts';
import type { Session } from '../session.ts';
import {
  readBucketCredentials,
  textOf,
  withBucketFiles,
  withForeignSettings,
  withSection,
  type BucketFiles,
  type ConfigToWrite,
} from './offsite-settings.ts';

/** What the operator said about the off-site store. */
export interface OffsiteOptions {
  readonly offsite?: string;
  readonly encryptTo?: readonly string[];
  readonly s3Endpoint?: string;
  readonly s3Region?: string;
  readonly s3Ca?: string;
  readonly s3Credentials?: string;
  readonly recover?: string;
  readonly readOnly?: boolean;
  /** The bucket for the credentials can come later, from the inviter. */
  readonly isJoin?: boolean;
}

/**
 * Adds the off-site settings of the options to a configuration. Changes nothing.
 *
 * @throws {AgentError} `USAGE`, also if the configuration has other settings; `FILE_UNREADABLE`; as `readKit` and
 *   `withForeignSettings`.
 */
export async function applyOffsiteOptions(
  session: Session,
  chosen: ConfigToWrite,
  options: OffsiteOptions,
): Promise<ConfigToWrite & { readonly recovered?: FormerSigners }> {
  requireCombination(options);
  if (options.isJoin === true && chosen.config.snapshots.offsite?.s3 === undefined) return chosen;
  const files = {
    ca: await readCaOption(session, options.s3Ca),
    credentials: await readBucketCredentials(session, options.s3Credentials),
  };
  if (options.recover !== undefined)
    return await withKit(chosen, await readKit(session, options.recover), { ...files, ...options });
  const text = await textOf(chosen);
  const section =
    options.offsite === undefined ? undefined : sectionOf(options.offsite, options, offsiteIn(text));
  const result = section === undefined ? chosen : await withSection(chosen, section, 'the options');
  const found = await withBucketFiles(result, files);
  // The configuration is a copy of a recovery file.
  const lacksCa = found.missingSecrets.some(({ option }) => option === '--s3-ca');
  return lacksCa ? await withBucketFiles(found, { ca: bucketCaIn(text) }) : found;
}

/** An option, the one that it needs, and what to say if that is missing. */
const NEEDS = [
  ['readOnly', 'recover', '--read-only needs --recover'],
  ['encryptTo', 'offsite', '--encrypt-to needs --offsite'],
  [
    'offsite',
    'encryptTo',
    '--offsite needs --encrypt-to with a public key. `age-keygen -o backup.key` prints one. Run it on another machine',
  ],
] as const;

function requireCombination(options: OffsiteOptions): void {
  const { offsite = '', recover, s3Endpoint, s3Region } = options;
  if (offsite !== '' && recover !== undefined)
    throw new AgentError('USAGE', 'use either --offsite or --recover: the recovery file names the store');
  for (const [given, needed, problem] of NEEDS)
    if (options[given] !== undefined && options[needed] === undefined) throw new AgentError('USAGE', problem);
  if (!offsite.startsWith('s3://') && (s3Endpoint ?? s3Region) !== undefined)
    throw new AgentError('USAGE', '--s3-endpoint and --s3-region need --offsite s3://BUCKET/PREFIX');
}

/** @param present - Its keys that no option sets stay, so that the same command works after an operator added some. */
function sectionOf(place: string, options: OffsiteOptions, present: WrittenOffsite = {}): WrittenOffsite {
  const { encryptTo = [] } = options;
  const { s3, directory: _, ...others } = present;
  const section = {
    ...placeOf(place, options, isJsonObject(s3) ? s3 : {}),
    ...others,
    encryptTo: encryptTo.join() === 'none' ? 'none' : [...new Set(encryptTo)],
  };
  try {
    if (isMixture(parseOffsite(section, 'wrong option').encryptTo))
      throw new Error('--encrypt-to mixes post-quantum and classic keys. age refuses this. Use one kind');
  } catch (cause) {
    const message = messageOf(cause).replaceAll(/^wrong option: snapshots\.offsite\.([\w.]+)/gm, optionOfKey);
    throw new AgentError('USAGE', message, { cause });
  }
  return section;
}

function optionOfKey(_: string, key: string): string {
  if (key.startsWith('encryptTo')) return '--encrypt-to';
  return ['s3.endpoint', 's3.region'].includes(key) ? `--${key.replace('.', '-')}` : `--offsite: ${key}`;
}

function placeOf(
  place: string,
  { s3Endpoint, s3Region }: OffsiteOptions,
  present: WrittenOffsite,
): WrittenOffsite {
  if (place.startsWith('/')) return { directory: { path: place } };
  const [, bucket, prefix] = /^s3:\/\/([^/]+)(?:\/(.+))?$/.exec(withoutFinalSlashes(place)) ?? [];
  if (bucket === undefined)
    throw new AgentError('USAGE', `--offsite ${place}: must be s3://BUCKET/PREFIX, or an absolute path`);
  const { prefix: _, ...kept } = present;
  return {
    s3: {
      ...kept,
      bucket,
      ...(prefix === undefined ? {} : { prefix }),
      ...(s3Region === undefined ? {} : { region: s3Region }),
      // Few servers have a DNS name for each bucket.
      ...(s3Endpoint === undefined ? {} : { endpoint: s3Endpoint, pathStyle: kept['pathStyle'] ?? true }),
    },
  };
}

/** @throws {AgentError} `FILE_UNREADABLE` */
export async function readCaOption(
  { surroundings }: Session,
  file: string | undefined,
): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const path = resolve(surroundings.workingDirectory, file);
  try {
    return onlyCertificates(String(await readPemFile(path)));
  } catch (cause) {
    throw new AgentError('FILE_UNREADABLE', `--s3-ca: cannot read ${path}: ${messageOf(cause)}`, { cause });
  }
}

async function withKit(
  chosen: ConfigToWrite,
  kit: Kit,
  { ca, credentials, readOnly }: BucketFiles & Pick<OffsiteOptions, 'readOnly'>,
): Promise<ConfigToWrite & { readonly recovered: FormerSigners }> {
  const { path: source, agents, signers } = kit;
  requireSameSignatures(chosen.config.mesh, kit);
  // Only the option decides, because the file can be that of a staging host.
  const { readOnly: _, ...written } = kit.settings.section;
  const section = readOnly === true ? { ...written, readOnly } : written;
  const result = await withForeignSettings(chosen, { ...kit.settings, section }, { source, ca, credentials });
  return { ...result, recovered: { agents, signers } };
}

/** A host checks signatures in the way in which it makes them. */
function requireSameSignatures(own: Config['mesh'], { path, mesh }: Kit): void {
  const kind = signatureKindOf(mesh);
  if (signatureKindOf(own) === kind) return;
  const advice = {
    'their own keys':
      'Leave out --ca, --cert and --key, and remove `tls`, `secretFile` and `peers` from `mesh`',
    '`mesh.tls`': 'Add --ca, --cert and --key, with certificates of the same CA',
    '`mesh.secretFile`':
      'Run `lifeboat config init`, and set `mesh.secretFile` to the same secret. Then run this command again',
  }[kind];
  const found = `the hosts of ${path} signed their copies with ${kind}, so this host could not check them`;
  throw new AgentError('SETUP_REFUSED', `${found}. ${advice}`);
}
