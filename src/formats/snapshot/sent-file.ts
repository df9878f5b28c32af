import * as z from 'zod';
import { etcdId, sizeBytes } from '../fields/identifiers.ts';

// The command opens a path with the rights of the operator, and sends the bytes to the agent:
// `POST /v1/<method>/file`. The body is one line of JSON, `{ params, file }`, and then the bytes.

export const FILE_ROUTE = '/file';

/** The methods that read the path in their parameters, unless they get its bytes. */
export const METHODS_WITH_FILE: readonly string[] = ['snapshot.import', 'restore.plan'];

/** Describes the bytes: first the database, then each segment of the log. */
const sentFile = z.strictObject({
  /** The size of the database. Missing for a pipe. */
  sizeBytes: sizeBytes.optional(),
  /** Its mtime, in milliseconds since 1970. Missing for a pipe. */
  modifiedMs: z.number().nonnegative().optional(),
  /** Only for a data directory. */
  segments: z
    .array(z.strictObject({ name: z.string().regex(/^[0-9a-f]{16}-[0-9a-f]{16}\.wal$/), sizeBytes }))
    .max(4096)
    .optional(),
  /** The log in the same data directory, if only the database was named. */
  logBeside: z
    .strictObject({
      dataDir: z.string().max(4096),
      /** Missing if the log cannot be read. */
      end: z.strictObject({ memberId: etcdId, lastIndex: z.int().nonnegative() }).optional(),
    })
    .optional(),
});
export type SentFile = z.infer<typeof sentFile>;

export const fileRequest = z.strictObject({ params: z.unknown(), file: sentFile });

/** A snapshot file, or a copy of a data directory, that is open for reading. */
export interface GivenFile {
  readonly file: SentFile;
  /** A part is valid until the next one is read. */
  readonly bytes: AsyncIterable<Buffer>;
}

export function totalBytesOf({ sizeBytes: databaseBytes, segments = [] }: SentFile): number | undefined {
  if (databaseBytes === undefined) return undefined;
  return segments.reduce((sum, segment) => sum + segment.sizeBytes, databaseBytes);
}

/** A plan has this text in `lossUnknown` if no member of its file was in the cluster. */
export const LOSS_OF_OTHER_FILE = 'the file shares no member with this cluster';
