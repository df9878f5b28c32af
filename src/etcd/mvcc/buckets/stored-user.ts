import { allBytesIn, bytesIn, parseProtobuf } from '../../../base/encodings/protobuf.ts';
import { findBucket, readValue, rootBucket } from '../../bbolt/bucket.ts';
import type { PageFile } from '../../bbolt/page-file.ts';
import { damagedKeyspace } from './damaged-keyspace.ts';

/** A user of etcd's authentication. */
interface StoredUser {
  /** A bcrypt hash. Empty for a user without a password. */
  readonly passwordHash: string;
  readonly roles: readonly string[];
}

/** etcd: api/authpb/auth.proto, User. */
const PASSWORD_FIELD = 2;
const ROLES_FIELD = 3;

/**
 * Reads a user from the database. Returns `undefined` for an unknown user.
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export function readStoredUser(file: PageFile, name: string): StoredUser | undefined {
  const users = findBucket(rootBucket(file), 'authUsers');
  const value = users === undefined ? undefined : readValue(users, name);
  if (value === undefined) return undefined;
  const message = parseProtobuf(value);
  const password = message === undefined ? undefined : bytesIn(message, PASSWORD_FIELD);
  const roles = allBytesIn(value, ROLES_FIELD);
  // The value contains the hash of the password, so the error does not show it.
  if (password === undefined || roles === undefined)
    throw damagedKeyspace('an entry of the bucket "authUsers" is not a user');
  return {
    passwordHash: value.toString('latin1', password.start, password.end),
    roles: roles.map(({ start, end }) => value.toString('utf8', start, end)),
  };
}
