import { basename, dirname, join } from 'node:path';
import { readCredentials } from '../../backup/stores/remote/read-credentials.ts';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText, readPemFile } from '../../base/files/input-file.ts';
import type { PortableOffsite } from '../../formats/agents/portable-offsite.ts';
import { isJsonObject } from '../../formats/earlier-releases/former-fields.ts';
import { differentSettings } from '../../host/config/offsite/compare-offsite.ts';
import {
  parseOffsite,
  withOffsite,
  type OffsiteConfig,
  type WrittenOffsite,
} from '../../host/config/offsite/offsite-text.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { onlyCertificates } from '../../host/identity/bucket-ca.ts';
import type { Session } from '../session.ts';
import { readSecretFile } from '../snapshot/choose/read-secret-file.ts';

/** A file beside the configuration. Only root and the agent may read it. */
interface ExtraFile {
  readonly path: string;
  readonly text: string;
  /** Nothing may show its text. */
  readonly isSecret: boolean;
}

/** A configuration, and what `init` or `join` must write for it. */
export interface ConfigToWrite {
  readonly path: string;
  readonly config: Config;
  /** `undefined` for an existing file that stays as it is. */
  readonly newText: string | undefined;
  /** What the operator should check, one sentence each. */
  readonly remarks: readonly string[];
  /** What a new file does not say in its keys. Missing for an existing file. */
  readonly found?: {
    readonly otherMembers: readonly string[];
    readonly whyNoTestRestore: string | undefined;
  };
  readonly extraFiles: readonly ExtraFile[];
  /** Files that the off-site store needs. The agent runs without them, and its uploads wait. */
  readonly missingSecrets: readonly { readonly path: string; readonly option: string }[];
}

/** The texts of the files of a bucket. */
export interface BucketFiles {
  readonly ca?: string | undefined;
  readonly credentials?: string | undefined;
}

const FILES = [
  { text: 'ca', key: 'caFile', name: 's3-ca.pem', option: '--s3-ca' },
  { text: 'credentials', key: 'credentialsFile', name: 's3-credentials', option: '--s3-credentials' },
] as const;

/**
 * Takes over the settings of the host that invited this one. A host must be able to join in a disaster, so settings
 * that cannot be used here become a remark. Changes nothing.
 *
 * @param settings - From `readPortableOffsite`.
 * @param credentials - From `readBucketCredentials`.
 */
export async function takeOffsiteSettings<T extends ConfigToWrite>(
  chosen: T,
  settings: PortableOffsite | undefined,
  credentials: string | undefined,
): Promise<T> {
  if (settings === undefined) return chosen;
  try {
    return await withForeignSettings(chosen, settings, { source: 'the inviting host', credentials });
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return {
      ...chosen,
      remarks: [...chosen.remarks, `The off-site settings were not taken over: ${error.message}`],
    };
  }
}

/**
 * Adds the settings of a peer or of a recovery file. They choose no path that root writes: the files get fixed names,
 * and a directory must exist.
 *
 * @throws {AgentError} `CONFIG_INVALID`, `SETUP_REFUSED`, and `USAGE` if the configuration has other settings.
 */
export async function withForeignSettings<T extends ConfigToWrite>(
  chosen: T,
  { section, ca }: PortableOffsite,
  { source, ...given }: BucketFiles & { readonly source: string },
): Promise<T> {
  const { directory, s3 } = parseOffsite(section, source);
  if (directory !== undefined && !(await pathExists(directory.path))) {
    const message = `${source} names the directory ${directory.path}, which does not exist here. Mount it, and run this command again`;
    throw new AgentError('SETUP_REFUSED', message);
  }
  const ownPaths = FILES.filter(({ key }) => s3?.[key] !== undefined).map(
    ({ key, name }) => [key, pathBeside(chosen.path, name)] as const,
  );
  const own = isJsonObject(section['s3'])
    ? { ...section, s3: { ...section['s3'], ...Object.fromEntries(ownPaths) } }
    : section;
  const result = await withSection(chosen, own, source);
  if (s3 === undefined) return await withBucketFiles(result, { ca: given.ca });
  const foreignCa = hasOwnCa(result) ? undefined : await certificatesOf(ca, s3.caFile);
  return await withBucketFiles(result, { ...given, ca: given.ca ?? foreignCa });
}

/** Whether the operator has named a CA file of their own. */
function hasOwnCa({ path, config }: ConfigToWrite): boolean {
  const caFile = config.snapshots.offsite?.s3?.caFile;
  return caFile !== undefined && caFile !== pathBeside(path, 's3-ca.pem');
}

/** A CA that did not travel can be at the same path here, for example the list of the system. */
async function certificatesOf(
  ca: string | undefined,
  caFile: string | undefined,
): Promise<string | undefined> {
  if (caFile === undefined) return undefined;
  try {
    return onlyCertificates(ca ?? String(await readPemFile(caFile)));
  } catch {
    // `missingSecrets` names the file.
    return undefined;
  }
}

/**
 * Adds the section, unless the configuration has the same settings.
 *
 * @throws {AgentError} `CONFIG_INVALID`, and `USAGE` if it has other ones.
 */
export async function withSection<T extends ConfigToWrite>(
  chosen: T,
  section: WrittenOffsite,
  source: string,
): Promise<T> {
  const wanted = parseOffsite(section, source);
  const present = chosen.config.snapshots.offsite;
  if (present === undefined) return changed(chosen, withOffsite(await textOf(chosen), [], section), wanted);
  const keys = differentSettings(present, wanted);
  if (keys.length === 0) return chosen;
  const advice = 'Edit `snapshots.offsite` in this file, or remove this section and run the command again';
  throw new AgentError(
    'USAGE',
    `${chosen.path} has other off-site settings than ${source}: ${keys.join(', ')}. ${advice}`,
  );
}

/**
 * Puts the files beside the configuration, and names them in it. Also finds the files that are still missing.
 *
 * @throws {AgentError} `USAGE` if there are files, and the configuration has no bucket.
 */
export async function withBucketFiles<T extends ConfigToWrite>(chosen: T, texts: BucketFiles): Promise<T> {
  let result = chosen;
  for (const file of FILES) {
    const text = texts[file.text];
    if (text !== undefined) result = await withFile(result, file, text);
  }
  const missingSecrets = [];
  for (const { key, option } of FILES) {
    const path = result.config.snapshots.offsite?.s3?.[key];
    if (path === undefined || result.extraFiles.some((file) => file.path === path)) continue;
    if (!(await pathExists(path))) missingSecrets.push({ path, option });
  }
  return { ...result, missingSecrets };
}

async function withFile<T extends ConfigToWrite>(
  chosen: T,
  { key, name, option }: (typeof FILES)[number],
  text: string,
): Promise<T> {
  const { offsite } = chosen.config.snapshots;
  if (offsite?.s3 === undefined)
    throw new AgentError('USAGE', `${option} needs a bucket: use --offsite s3://BUCKET/PREFIX`);
  const path = pathBeside(chosen.path, name);
  const others = chosen.extraFiles.filter((file) => file.path !== path);
  const result = { ...chosen, extraFiles: [...others, { path, text, isSecret: key === 'credentialsFile' }] };
  if (offsite.s3[key] === path) return result;
  const newText = withOffsite(await textOf(chosen), ['s3', key], path);
  return changed(result, newText, { ...offsite, s3: { ...offsite.s3, [key]: path } });
}

function changed<T extends ConfigToWrite>(chosen: T, newText: string, offsite: OffsiteConfig): T {
  const { config } = chosen;
  return { ...chosen, newText, config: { ...config, snapshots: { ...config.snapshots, offsite } } };
}

/** Returns the text that the configuration will have. */
export async function textOf({ path, newText }: ConfigToWrite): Promise<string> {
  return newText ?? (await readInputText(path, MAX_SETTINGS_BYTES));
}

/** Several agents on one host can use different buckets. */
function pathBeside(configFile: string, name: string): string {
  const instance = basename(configFile, '.yaml');
  return join(dirname(configFile), instance === 'config' ? name : `${instance}-${name}`);
}

/**
 * Reads the file of `--s3-credentials`, and returns it as the AWS SDK can read it.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `REMOTE_CREDENTIALS_MISSING`.
 */
export async function readBucketCredentials(
  session: Session,
  file: string | undefined,
): Promise<string | undefined> {
  if (file === undefined) return undefined;
  const text = await readSecretFile(session, file);
  try {
    if (!/^\s*(credential_process|role_arn)\s*=/m.test(text)) readCredentials(text);
  } catch (cause) {
    throw new AgentError('REMOTE_CREDENTIALS_MISSING', `--s3-credentials ${file}: ${messageOf(cause)}`, {
      cause,
    });
  }
  return /^\s*\[\s*default\s*\]/m.test(text) ? text : `[default]\n${text}`;
}
