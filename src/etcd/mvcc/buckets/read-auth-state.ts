import { createHash } from 'node:crypto';
import { allBytesIn, bytesIn, numberIn, parseProtobuf, type Span } from '../../../base/encodings/protobuf.ts';
import type { AuthState } from '../../../formats/cluster/auth-state.ts';
import { findBucket, readValue, rootBucket } from '../../bbolt/bucket.ts';
import { entries, type Entry } from '../../bbolt/cursor.ts';
import type { PageFile } from '../../bbolt/page-file.ts';

/** etcd: api/authpb/auth.proto. */
const USER = { password: 2, roles: 3 } as const;
const ROLE = { permissions: 2 } as const;
const PERMISSION = { type: 1, key: 2, rangeEnd: 3 } as const;

/**
 * Reads the users and roles of a database, one at a time. Accepts values that etcd cannot parse: a
 * test restore shows whether etcd starts on them.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function readAuthState(file: PageFile): AuthState {
  const digest = createHash('sha256');
  const add = (...parts: readonly unknown[]): void => {
    digest.update(`${JSON.stringify(parts)}\n`);
  };
  let [users, roles, hasPasswords] = [0, 0, false];
  for (const { key, value } of entriesOf(file, 'authUsers')) {
    const isProtected = hasPassword(value);
    add('user', key.toString('hex'), isProtected, rolesOf(value));
    users += 1;
    hasPasswords ||= isProtected;
  }
  for (const { key, value } of entriesOf(file, 'authRoles')) {
    add('role', key.toString('hex'), permissionsOf(value));
    roles += 1;
  }
  const [enabled, revision] = [isAuthEnabled(file), readAuthRevision(file)];
  add(enabled, hasPasswords ? revision : 0);
  return { enabled, revision, users, roles, digest: digest.digest('hex') };
}

/** Whether etcd requires a login after a start on this file. */
export function isAuthEnabled(file: PageFile): boolean {
  return readSetting(file, 'authEnabled')?.[0] === 1;
}

/** etcd stores the revision 1 at its first start (etcd: server/auth/store.go, NewAuthStore). */
function readAuthRevision(file: PageFile): number {
  const bytes = readSetting(file, 'authRevision');
  const stored = bytes?.length === 8 ? Number(bytes.readBigUInt64BE(0)) : 1;
  return Math.min(Math.max(1, stored), Number.MAX_SAFE_INTEGER);
}

function readSetting(file: PageFile, key: string): Buffer | undefined {
  const auth = findBucket(rootBucket(file), 'auth');
  return auth === undefined ? undefined : readValue(auth, key);
}

function entriesOf(file: PageFile, name: string): Iterable<Entry> {
  const bucket = findBucket(rootBucket(file), name);
  return bucket === undefined ? [] : entries(bucket);
}

function hasPassword(user: Buffer): boolean {
  const message = parseProtobuf(user);
  const password = message && bytesIn(message, USER.password);
  return password === undefined || password.end > password.start;
}

function rolesOf(user: Buffer): string[] {
  return (allBytesIn(user, USER.roles) ?? []).map((role) => hexOf(user, role)).sort();
}

/** Sorted, because etcd leaves the order of permissions with the same key to Go's release. */
function permissionsOf(role: Buffer): string[] {
  return (allBytesIn(role, ROLE.permissions) ?? [])
    .map(({ start, end }) => describePermission(role.subarray(start, end)))
    .sort();
}

function describePermission(bytes: Buffer): string {
  const message = parseProtobuf(bytes);
  if (message === undefined) return bytes.toString('hex');
  const range = [PERMISSION.key, PERMISSION.rangeEnd].map((field) => hexOf(bytes, bytesIn(message, field)));
  return [numberIn(message, PERMISSION.type), ...range].join(' ');
}

function hexOf(bytes: Buffer, span: Span | undefined): string {
  return span === undefined ? '' : bytes.toString('hex', span.start, span.end);
}
