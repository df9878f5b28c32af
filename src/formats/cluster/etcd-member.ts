import { _default, array, boolean, nullish, object, safeParse, string } from 'zod/mini';
import { jsonIfValid } from '../../base/encodings/stored-json.ts';

// Worker threads load this file. The functions of zod/mini can be bundled without the rest of the
// library, so a thread starts faster.

/** etcd: server/etcdserver/api/membership/member.go. Stored as in storage/schema/membership.go. */
const etcdMember = object({
  name: _default(string(), ''),
  peerURLs: nullish(array(string())),
  clientURLs: nullish(array(string())),
  isLearner: _default(boolean(), false),
});

/** etcd: server/etcdserver/version/downgrade.go, DowngradeInfo. */
const etcdDowngrade = object({
  enabled: boolean(),
  'target-version': _default(string(), ''),
});

/** A member in an etcd database. */
export interface StoredMember {
  /** Empty if the member was added but never started. */
  readonly name: string;
  readonly peerUrls: readonly string[];
  readonly clientUrls: readonly string[];
  readonly isLearner: boolean;
}

export interface EtcdDowngrade {
  readonly enabled: boolean;
  /** Empty if no downgrade is running. */
  readonly targetVersion: string;
}

/** Parses a member. Returns `undefined` if the text is invalid. */
export function parseEtcdMember(text: string): StoredMember | undefined {
  const parsed = safeParse(etcdMember, jsonIfValid(text)).data;
  if (parsed === undefined) return undefined;
  const { name, peerURLs, clientURLs, isLearner } = parsed;
  return { name, peerUrls: peerURLs ?? [], clientUrls: clientURLs ?? [], isLearner };
}

/** Parses a downgrade. Returns `undefined` if the text is invalid. */
export function parseEtcdDowngrade(text: string): EtcdDowngrade | undefined {
  const parsed = safeParse(etcdDowngrade, jsonIfValid(text)).data;
  return parsed && { enabled: parsed.enabled, targetVersion: parsed['target-version'] };
}
