import * as z from 'zod';

/** The name of an agent, as in the DNS names of its certificate. */
export const agentName = z
  .string()
  .regex(
    /^[A-Za-z0-9]([A-Za-z0-9.-]{0,61}[A-Za-z0-9])?$/,
    'must be a host name of at most 63 letters, digits, dots and hyphens',
  )
  .max(63);

/** SHA-256 in lower-case hex. */
export const sha256Hex = z
  .string()
  .regex(/^[0-9a-f]{64}$/, 'must be a SHA-256 in lower-case hex')
  .max(64);

/** A cluster or member ID as etcd prints it. */
export const etcdId = z
  .string()
  .regex(/^[0-9a-f]{16}$/, 'must be 16 lower-case hex digits')
  .max(16);

/** The ID of a restore. It sorts by the time of the plan and is safe as a file name. */
export const operationId = z
  .string()
  .regex(/^[0-9]{8}T[0-9]{6}Z-[0-9a-f]{6}$/, 'must be an operation ID')
  .max(23);

/** The ID of a snapshot. It is safe in file names and URLs. */
export const snapshotId = z
  .string()
  .regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,127}$/, 'must be a snapshot ID')
  .max(128);

/** The name of a systemd service. It is safe in a shell command. */
export const unitName = z
  .string()
  .regex(/^[A-Za-z0-9:_.@-]{1,247}\.service$/, 'must be a service name')
  .max(256);

/** Created once per state directory. A reinstalled host has a different ID. */
export const journalId = z.uuid().max(36);

/** The field `version` of a format whose first files did not have it. */
export const firstVersion = z.literal(1).exactOptional();

export const isoTime = z.iso.datetime().max(40);
export const sizeBytes = z.int().nonnegative();
export const revision = z.int().nonnegative();

export const absolutePath = z.string().startsWith('/', 'must be an absolute path').max(4096);

/** The URLs of one member. */
export const memberUrls = z.array(z.string().max(512)).max(16);

/** The name of a member, and the version of a program. */
export const memberName = z.string().max(256);
export const versionText = z.string().max(64);

/** An alarm as etcd reports it. */
export const alarm = z.object({ memberId: etcdId, alarm: z.string().max(32) });

/** An error in records and messages. */
export const failure = z.object({
  code: z.string().max(64),
  message: z.string().max(8192),
});
export type Failure = z.infer<typeof failure>;
