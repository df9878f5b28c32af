import type { ObjectKey } from '../../etcd/kubernetes/object-key.ts';
import { objectName } from '../../etcd/kubernetes/resources.ts';

/** `unchecked`: a value is encrypted or unreadable, so a reason for a refusal is neither found nor excluded. */
const SEVERITIES = {
  terminating: 'refusal',
  taken: 'refusal',
  'claim-replaced': 'refusal',
  created: 'refusal',
  unreadable: 'unchecked',
  'other-key': 'unchecked',
  key: 'warning',
  replaced: 'warning',
  owner: 'warning',
  volume: 'warning',
  definition: 'warning',
  vanished: 'warning',
} as const;

/** Something that stands in the way of an object. The texts are safe to print. */
export interface NamespaceFinding {
  readonly reason: keyof typeof SEVERITIES;
  readonly severity: (typeof SEVERITIES)[keyof typeof SEVERITIES];
  /** Such as `services shop/web`. */
  readonly object: string;
  readonly message: string;
}

export function finding(
  reason: NamespaceFinding['reason'],
  key: ObjectKey,
  message: string,
): NamespaceFinding {
  return { reason, severity: SEVERITIES[reason], object: objectName(key), message };
}
