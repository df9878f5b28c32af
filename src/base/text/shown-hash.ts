const SHOWN_CHARACTERS = 8;

/** The part of a plan's hash that is shown to an operator, and that confirms the plan. */
export function shownHash(hash: string): string {
  return hash.slice(0, SHOWN_CHARACTERS);
}
