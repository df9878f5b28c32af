import { bcryptVerify } from 'hash-wasm';

/** bcrypt ignores the rest of a longer password. */
const MAX_PASSWORD_BYTES = 72;

/** Whether `hash` is the bcrypt hash of the password. False for an empty password and an invalid hash. */
export async function matchesBcrypt(password: string, hash: string): Promise<boolean> {
  const bytes = Buffer.from(password).subarray(0, MAX_PASSWORD_BYTES);
  if (bytes.length === 0 || !/^\$2[abxy]\$\d\d\$[./A-Za-z0-9]{53}$/.test(hash)) return false;
  return await bcryptVerify({ password: bytes, hash });
}
