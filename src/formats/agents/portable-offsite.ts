import * as z from 'zod';

/** 16 post-quantum recipients have 31 KiB. */
const MAX_SECTION_CHARS = 32 * 1024;
/** A private CA, not the list of all public ones. */
export const MAX_CA_CHARS = 32 * 1024;

/** The off-site settings as they travel to another host. They contain no secret. */
export const portableOffsite = z.object({
  /** `snapshots.offsite` as the operator wrote it. The receiver checks it as a part of its configuration. */
  section: z
    .record(z.string().max(64), z.unknown())
    .refine((section) => JSON.stringify(section).length <= MAX_SECTION_CHARS, 'is too large'),
  /** The certificates in `s3.caFile`, PEM. */
  ca: z.string().max(MAX_CA_CHARS).exactOptional(),
});
export type PortableOffsite = z.infer<typeof portableOffsite>;
