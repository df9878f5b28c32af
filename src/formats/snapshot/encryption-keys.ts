import * as z from 'zod';
import { absolutePath } from '../fields/identifiers.ts';

export const MAX_NEEDS = 512;
/** Enough for the name of the key and the first blocks behind it. */
export const SAMPLE_BYTES = 384;
/** In place of a key: the values are not encrypted. Kubernetes calls that provider `identity`. */
export const NO_ENCRYPTION = 'identity';

/** Objects of one Kubernetes resource that only one key can decrypt. */
const encryptionNeed = z.object({
  /** As in the keys of etcd, for example `secrets`. */
  path: z.string().max(512),
  /** For example `aesgcm:v1:key1`, or `NO_ENCRYPTION`. */
  key: z.string().max(SAMPLE_BYTES),
  /** The beginning of an encrypted value, in base64. Empty for `NO_ENCRYPTION`, so it is never a secret. */
  sample: z.string().max((SAMPLE_BYTES / 3) * 4),
});
export type EncryptionNeed = z.infer<typeof encryptionNeed>;

/** `snapshot.encryption`. A host that does not run Kubernetes as static pods reports no needs. */
export const snapshotEncryption = z.object({
  needs: z
    .array(
      encryptionNeed.extend({
        /** The included file that has the key. */ includedIn: absolutePath.optional(),
      }),
    )
    .max(MAX_NEEDS),
});
export type SnapshotEncryption = z.infer<typeof snapshotEncryption>;

export const keysRequest = z.object({ needs: z.array(encryptionNeed).max(MAX_NEEDS) });

/** `host.encryption`. Has neither `has` nor `unknown` if the host has no API server. */
export const hostKeys = z.object({
  /** For each need: `yes`, `no` or `other-secret`. */
  has: z.array(z.string().max(32)).max(MAX_NEEDS).optional(),
  /** The file of `--encryption-provider-config` on the host, if the API server has that flag. */
  configFile: absolutePath.optional(),
  /** Why the keys of the API server are unknown. */
  unknown: z.string().max(2048).optional(),
});
export type HostKeys = z.infer<typeof hostKeys>;

const localKeys = z.object({ keys: z.array(z.object({ name: z.coerce.string(), secret: z.string() })) });

/** The parts of Kubernetes' EncryptionConfiguration that name keys. It contains secrets. */
export const encryptionConfig = z.object({
  kind: z.literal('EncryptionConfiguration'),
  resources: z.array(
    z.object({
      resources: z.array(z.string()),
      providers: z.array(
        z.object({
          aescbc: localKeys.nullish(),
          aesgcm: localKeys.nullish(),
          secretbox: localKeys.nullish(),
          kms: z.object({ apiVersion: z.string().nullish(), name: z.coerce.string() }).nullish(),
          identity: z.object({}).nullish(),
        }),
      ),
    }),
  ),
});
export type EncryptionConfig = z.infer<typeof encryptionConfig>;
