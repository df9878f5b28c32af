/** The random characters at the end of the ID of a snapshot or a restore. */
const ENDING = /-([0-9a-f]{6})$/;

/** `20261123T143000Z`, the beginning of the same IDs. */
const TIME_LENGTH = 16;

/** With fewer characters, an ID would soon mean several. */
export const FEWEST_CHARACTERS = 4;

/**
 * Returns the IDs that a shortened ID can mean. All IDs of a day begin with the same characters, so the beginning of the
 * random characters at the end is enough, too: `a92a` means `20261123T143000Z-h1-r1234-a92abb`.
 */
export function matchingIds(typed: string, ids: readonly string[]): string[] {
  if (ids.includes(typed)) return [typed];
  if (typed.length < FEWEST_CHARACTERS) return [];
  return [...new Set(ids)].filter((id) => id.startsWith(typed) || endingOf(id)?.startsWith(typed) === true);
}

/** Returns the shortest form of `id` that means no other of `ids`: its random characters, its time, or the whole ID. */
export function shortIdOf(id: string, ids: readonly string[] = [id]): string {
  const forms = [endingOf(id) ?? id, id.slice(0, TIME_LENGTH)];
  return forms.find((form) => matchingIds(form, ids).length === 1) ?? id;
}

/** Returns the words that complete a shortened ID: whole IDs, or their random characters if the operator typed these. */
export function completionsOf(typed: string, ids: readonly string[]): string[] {
  const whole = ids.filter((id) => id.startsWith(typed));
  return whole.length > 0
    ? whole
    : ids.flatMap((id) => endingOf(id) ?? []).filter((end) => end.startsWith(typed));
}

/** Whether a text can be a shortened snapshot ID, not the name of a missing file. */
export function looksLikeSnapshotId(typed: string): boolean {
  return /^([0-9a-f]{4,6}|\d{4,8}(T[\w.-]*)?)$/.test(typed);
}

function endingOf(id: string): string | undefined {
  return ENDING.exec(id)?.[1];
}
