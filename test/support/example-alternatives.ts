/** Uncomments keys. A `#` and one space start a comment in prose, which stays. */
export function uncommented(text: string): string {
  return text.replace(/^( *)#(?! \S)(.*)$/gm, '$1$2');
}

/** Sections with the same name are alternatives. Returns one text for each combination. */
export function alternatives(text: string): string[] {
  const blocks = text.split(/^(?=[a-z]+:)/m);
  const nameOf = (block: string): string => /^[a-z]+/.exec(block)?.[0] ?? '';
  const groups = [...new Set(blocks.map(nameOf))].map((name) =>
    blocks.filter((block) => nameOf(block) === name),
  );
  return groups.reduce<string[]>(
    (texts, group) => texts.flatMap((before) => group.map((block) => before + block)),
    [''],
  );
}
