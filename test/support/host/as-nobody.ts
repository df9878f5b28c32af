export const NOBODY = 65_534;

/** Runs `look` in this process as another user. Needs root. */
export async function asNobody<T>(look: () => Promise<T>): Promise<T> {
  process.seteuid?.(NOBODY);
  try {
    return await look();
  } finally {
    process.seteuid?.(0);
  }
}
