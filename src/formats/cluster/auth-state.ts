import * as z from 'zod';
import { sha256Hex } from '../fields/identifiers.ts';

const count = z.int().nonnegative();

/** The users, roles and passwords of a database. Their changes do not raise the revision of the keys. */
export const authState = z.object({
  /** Whether etcd requires a login. */
  enabled: z.boolean(),
  /**
   * etcd's auth revision. It begins at 1. Each change of a user, a password or a role raises it, and
   * so does `auth disable`. `auth enable` and logins do not.
   */
  revision: count,
  users: count,
  roles: count,
  /**
   * Covers `enabled`, the users, their roles and the permissions. It is the same on every member and
   * in every etcd release.
   *
   * It does not cover the hashes of passwords, because each member of etcd 3.4 computes its own. If a
   * user has a password, it covers `revision` instead. So it also differs after a change that was
   * undone. And it cannot tell apart two clusters that only set different passwords equally often.
   */
  digest: sha256Hex,
});
export type AuthState = z.infer<typeof authState>;
