import { matchesBcrypt } from '../../../base/encodings/bcrypt.ts';
import type { PageFile } from '../../../etcd/bbolt/page-file.ts';
import type { EtcdLogin } from '../../../etcd/client/connection/read-login.ts';
import { isAuthEnabled } from '../../../etcd/mvcc/buckets/read-auth-state.ts';
import { readStoredUser } from '../../../etcd/mvcc/buckets/stored-user.ts';

export interface LoginToCheck {
  readonly login: EtcdLogin | undefined;
}

/** Whether an etcd with this data accepts a login, and gives it all rights. */
export type LoginCheck =
  'not-needed' | 'accepted' | 'no-login' | 'unknown-user' | 'wrong-password' | 'not-root';

/** etcd allows HashKV and other maintenance requests only for this role. */
const ROOT_ROLE = 'root';

/**
 * Checks a login against the users in a database file, as etcd does (etcd: server/auth/store.go,
 * CheckPassword and IsAdminPermitted).
 *
 * @throws {AgentError} `SNAPSHOT_DAMAGED`; `FILE_UNREADABLE`.
 */
export async function checkLogin(file: PageFile, login: EtcdLogin | undefined): Promise<LoginCheck> {
  if (!isAuthEnabled(file)) return 'not-needed';
  if (login === undefined) return 'no-login';
  const user = readStoredUser(file, login.user);
  if (user === undefined) return 'unknown-user';
  if (login.password !== undefined && !(await matchesBcrypt(login.password, user.passwordHash)))
    return 'wrong-password';
  return user.roles.includes(ROOT_ROLE) ? 'accepted' : 'not-root';
}
