import { createHash } from 'node:crypto';
import { canonicalJson } from '../../../formats/fields/canonical-json.ts';
import type { OffsiteConfig } from './offsite-text.ts';

/** They can differ between the hosts of one cluster. */
const OF_ONE_HOST = ['s3.caFile', 's3.credentialsFile', 's3.proxy', 'throttle'];

/** Returns a short hash of each setting that all hosts should share, by its key below `snapshots.offsite`. */
export function offsiteHashes({
  s3,
  encryptTo,
  readOnly = false,
  ...others
}: OffsiteConfig): Record<string, string> {
  const settings = [
    ...Object.entries(s3 ?? {}).map(([key, value]) => [`s3.${key}`, value] as const),
    ...Object.entries({ encryptTo: [...new Set(encryptTo)].sort(), readOnly, ...others }),
  ];
  const hashOf = (value: unknown): string =>
    createHash('sha256').update(canonicalJson(value)).digest('hex').slice(0, 16);
  return Object.fromEntries(
    settings.filter(([key]) => !OF_ONE_HOST.includes(key)).map(([key, value]) => [key, hashOf(value)]),
  );
}

/** Returns the keys of the shared settings that differ. */
export function differentSettings(one: OffsiteConfig, other: OffsiteConfig): string[] {
  const [left, right] = [offsiteHashes(one), offsiteHashes(other)];
  return Object.keys({ ...left, ...right }).filter((key) => left[key] !== right[key]);
}
