import { warn, type Check } from './check.ts';

export interface OffsiteFilesFacts {
  /** The paths of `snapshots.include`. */
  readonly include: readonly string[];
  /** The public keys of `snapshots.offsite`. */
  readonly encryptTo: readonly string[];
  readonly readOnly?: boolean | undefined;
}

/** Warns if the included files stay off the store. They have private keys, so only encrypted copies get them. */
export function checkOffsiteFiles({ include, encryptTo, readOnly }: OffsiteFilesFacts): Check[] {
  if (include.length === 0 || encryptTo.length > 0 || readOnly === true) return [];
  return [
    warn(
      'snapshots.offsite',
      'with `encryptTo: none`, the files of `snapshots.include` stay off the store, and are lost with the last host',
      'Set `snapshots.offsite.encryptTo`, or keep a copy of these files outside of the cluster.',
    ),
  ];
}
