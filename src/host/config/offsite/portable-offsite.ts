import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { portableOffsite, type PortableOffsite } from '../../../formats/agents/portable-offsite.ts';
import { isJsonObject } from '../../../formats/earlier-releases/former-fields.ts';
import { readBucketCa } from '../../identity/bucket-ca.ts';
import { offsiteIn } from './offsite-text.ts';

/**
 * Returns what another host needs to use the same off-site store, apart from the credentials. `undefined` without
 * such a store, or if the settings are too large to travel.
 *
 * @throws {Error} if the configuration file cannot be read.
 */
export async function readPortableOffsite(configFile: string): Promise<PortableOffsite | undefined> {
  const section = offsiteIn(await readInputText(configFile, MAX_SETTINGS_BYTES));
  if (section === undefined) return undefined;
  const caFile = isJsonObject(section['s3']) ? section['s3']['caFile'] : undefined;
  const ca = typeof caFile === 'string' ? await readBucketCa(caFile) : undefined;
  return portableOffsite.safeParse({ section, ...(ca === undefined ? {} : { ca }) }).data;
}
