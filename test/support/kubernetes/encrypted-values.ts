import type { EncryptionConfig } from '../../../src/formats/snapshot/encryption-keys.ts';

export type Provider = EncryptionConfig['resources'][number]['providers'][number];

/** The first 96 bytes of values that kube-apiserver 1.34.3 wrote, and the throw-away keys that it had. */
export const ENCRYPTED = {
  aescbc: {
    name: 'key1',
    secret: btoa('a'.repeat(32)),
    sample:
      'azhzOmVuYzphZXNjYmM6djE6a2V5MTqa0Cgmn3CspXUjKZcFJa9/gHbUD0dQRgCWb+A2Bf6C4iaLu+5kNTuNcIANIYWqC2xiNeP/8j/q1iUEW2GSdzKM980DpVGrcbL6',
  },
  aesgcm: {
    name: 'key1',
    secret: btoa('b'.repeat(16)),
    sample:
      'azhzOmVuYzphZXNnY206djE6a2V5MTo6sd6xgI14OWpvE95JavELj+Kkc0a308Sbc/ixenzYVd2HsdcskMGb3tOoeoMhUA7gxcddZhspihiH5vS6HOkZz+NKrfi8tvD0',
  },
  secretbox: {
    name: 'key:1',
    secret: btoa('c'.repeat(32)),
    sample:
      'azhzOmVuYzpzZWNyZXRib3g6djE6a2V5OjE6vDSQKzX8JMtZlMKfrUagJfWzYWGl2aHjIgv5C4dK2TQhI+cwum+ANSXb/hljLKJQvJ1VYWIRgtcnE3bufVvyiayBQqGZ',
  },
} as const;

/** The provider that wrote a value of `ENCRYPTED`, or one with a changed key. */
export function providerOf(
  kind: keyof typeof ENCRYPTED,
  changes: { name?: string; secret?: string } = {},
): Provider {
  const { name, secret } = { ...ENCRYPTED[kind], ...changes };
  return { [kind]: { keys: [{ name, secret }] } };
}

export function configOf(
  ...entries: (readonly [resource: string, ...providers: Provider[]])[]
): EncryptionConfig {
  const resources = entries.map(([resource, ...providers]) => ({ resources: [resource], providers }));
  return { kind: 'EncryptionConfiguration', resources };
}
