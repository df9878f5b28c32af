import { withLineFeeds, type Place } from './yaml-text.ts';

/** The schema refuses the characters that change the direction of text. */
const INVISIBLE = /(?![ \u202A-\u202E\u2066-\u2069])[\p{Zs}\p{Cf}]/u;
const NO_BREAK = /[\u00A0\u2007\u202F]/;
const MAX_FINDINGS = 20;

/** Finds characters outside comments that look like a space or like nothing. */
export function findInvisible(text: string): (Place & { readonly message: string })[] {
  if (!INVISIBLE.test(text)) return [];
  return withLineFeeds(text.replace(/^\uFEFF/, ''))
    .split('\n')
    .flatMap((line, index) => {
      const found = INVISIBLE.exec(line.replace(/(^|[ \t])#.*/s, ''));
      return found === null ? [] : [{ line: index + 1, col: found.index + 1, message: describe(found[0]) }];
    })
    .slice(0, MAX_FINDINGS);
}

function describe(character: string): string {
  const code = (character.codePointAt(0) ?? 0).toString(16).toUpperCase().padStart(4, '0');
  const name = NO_BREAK.test(character) ? 'a no-break space' : 'an invisible character';
  return `the line has ${name} (U+${code}), which YAML reads as text. Remove it, or type a plain space`;
}
