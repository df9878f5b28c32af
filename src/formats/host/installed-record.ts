import * as z from 'zod';

/**
 * `PREFIX/lib/etcd-lifeboat/installed.json`: the files from `lifeboat install`. `uninstall` removes
 * only these.
 */
export const installedRecord = z.object({
  version: z.literal(1),
  release: z.string().max(64),
  prefix: z.string().startsWith('/'),
  unit: z.string().max(256),
  user: z.string().max(64),
  /** Absolute paths. After an interrupted installation, some of them can be missing on disk. */
  files: z.array(z.string().startsWith('/')).max(10_000),
});
export type InstalledRecord = z.infer<typeof installedRecord>;
