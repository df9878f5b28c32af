/** A part of a word in a shell script, before its expansion. */
export type WordPart =
  | { readonly kind: 'text'; readonly text: string; readonly isQuoted: boolean }
  | {
      readonly kind: 'variable';
      readonly name: string;
      readonly fallback: string;
      readonly isQuoted: boolean;
    }
  | { readonly kind: 'output'; readonly command: string; readonly isQuoted: boolean };

export type ShellWord = readonly WordPart[];

/** A command uses something whose effect the agent cannot know. The message names it. */
export class NotUnderstood extends Error {}

const SEPARATOR = /^(?:;|&&|\n)/;
/** Where the output goes does not change the settings of etcd. */
const OUTPUT_REDIRECTION = /^[12&]?>(?:&[12]|>? *[\w./-]+)(?=$|[\s;&])/;
const VARIABLE = /^\$(?:([A-Za-z_]\w*)|\{([A-Za-z_]\w*)(?::-([\w./:,=@-]*))?\})/;
const COMMAND = /^(?:\$\(([^()]*)\)|`([^`]*)`)/;
const PLAIN = /^[^\s'"\\$`;&|<>(){}*?~#]+/;

/**
 * Splits a script of `sh -c` into its commands and their words. Accepts only commands that run one
 * after the other.
 *
 * @throws {NotUnderstood} For a pipe, a condition, a pattern and all other syntax.
 */
export function parseScript(script: string): ShellWord[][] {
  const commands: ShellWord[][] = [[]];
  let rest = script.trim();
  while (rest !== '') {
    const skipped = /^[ \t]+/.exec(rest) ?? OUTPUT_REDIRECTION.exec(rest);
    const separator = SEPARATOR.exec(rest);
    if (skipped !== null) rest = rest.slice(skipped[0].length);
    else if (separator !== null) {
      commands.push([]);
      rest = rest.slice(separator[0].length);
    } else {
      const word = readWord(rest);
      commands.at(-1)?.push(word.parts);
      rest = word.rest;
    }
  }
  return commands.filter((words) => words.length > 0);
}

interface Read {
  readonly parts: readonly WordPart[];
  readonly rest: string;
}

function readWord(text: string): Read {
  const parts: WordPart[] = [];
  let rest = text;
  do {
    const read = readUnquoted(rest);
    parts.push(...read.parts);
    rest = read.rest;
  } while (!/^(?:$|[\s;&>])/.test(rest));
  return { parts, rest };
}

function readUnquoted(text: string): Read {
  if (text.startsWith('"')) return readDoubleQuoted(text.slice(1));
  const quoted = /^(?:'([^']*)'|\\(.))/.exec(text);
  if (quoted !== null) return literal(quoted[1] ?? quoted[2] ?? '', true, text.slice(quoted[0].length));
  const plain = PLAIN.exec(text)?.[0];
  return plain === undefined ? readExpansion(text, false) : literal(plain, false, text.slice(plain.length));
}

function readDoubleQuoted(text: string): Read {
  // Empty quotes are a word, too.
  const parts: WordPart[] = [{ kind: 'text', text: '', isQuoted: true }];
  let rest = text;
  while (!rest.startsWith('"')) {
    const plain = /^(?:\\(["\\$`])|[^"\\$`]+|\\)/.exec(rest);
    const read =
      plain === null
        ? readExpansion(rest, true)
        : literal(plain[1] ?? plain[0], true, rest.slice(plain[0].length));
    parts.push(...read.parts);
    rest = read.rest;
  }
  return { parts, rest: rest.slice(1) };
}

function readExpansion(text: string, isQuoted: boolean): Read {
  const variable = VARIABLE.exec(text);
  if (variable !== null) {
    const [all, bare, braced = '', fallback = ''] = variable;
    return {
      parts: [{ kind: 'variable', name: bare ?? braced, fallback, isQuoted }],
      rest: text.slice(all.length),
    };
  }
  const substitution = COMMAND.exec(text);
  if (substitution === null)
    throw new NotUnderstood(text === '' ? 'an open quote' : `\`${text.split(/\s/)[0] ?? ''}\``);
  const [all, modern, old = ''] = substitution;
  return {
    parts: [{ kind: 'output', command: (modern ?? old).trim(), isQuoted }],
    rest: text.slice(all.length),
  };
}

function literal(text: string, isQuoted: boolean, rest: string): Read {
  return { parts: [{ kind: 'text', text, isQuoted }], rest };
}
