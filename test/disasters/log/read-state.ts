import { base64, type Gateway } from '../gateway.ts';
import type { Key, State } from './write-record.ts';

export const ALL_KEYS = { key: base64('\0'), range_end: base64('\0') };

/** A key as the JSON gateway writes it. Fields with the value 0 are missing. */
export type AnsweredKey = Partial<
  Record<'key' | 'value' | 'create_revision' | 'mod_revision' | 'version' | 'lease', string>
>;

export function entryOf(answered: AnsweredKey): [name: string, key: Key] {
  const { key = '', value = '', version = 0, lease = 0 } = answered;
  return [
    Buffer.from(key, 'base64').toString(),
    {
      value: Buffer.from(value, 'base64').toString(),
      createRevision: Number(answered.create_revision),
      modRevision: Number(answered.mod_revision),
      version: Number(version),
      lease: Number(lease),
    },
  ];
}

/** Reads a cluster in which no client writes. The keys come last, so they show a lease that has just ended. */
export async function readState(gateway: Gateway, url: string): Promise<State> {
  // The list of leases is not linearizable.
  await gateway.call(url, 'kv/range', { key: base64('/') });
  const { leases = [] } = await gateway.call<{ leases?: { ID: string }[] }>(url, 'lease/leases');
  const { users = [] } = await gateway.call<{ users?: string[] }>(url, 'auth/user/list');
  const { kvs = [], header } = await gateway.call<{ kvs?: AnsweredKey[] }>(url, 'kv/range', ALL_KEYS);
  return {
    revision: Number(header?.revision),
    keys: new Map(kvs.map(entryOf)),
    names: new Set([...leases.map(({ ID }) => `lease ${ID}`), ...users.map((name) => `user ${name}`)]),
  };
}
