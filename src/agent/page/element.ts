import { withoutRawText } from '../../base/text/raw-text.ts';

type Child = Node | string | undefined;

type Attributes = Readonly<Record<string, string | undefined>>;

/** Creates an HTML element. All text becomes text nodes, so text from agents is never parsed as HTML. */
export function element(
  name: keyof HTMLElementTagNameMap,
  attributes: Attributes,
  ...children: readonly Child[]
): HTMLElement {
  return filled(document.createElement(name), attributes, children);
}

/** Messages mark names and commands as Markdown does. */
export function withCode(message: string): Child[] {
  return message.split('`').map((text, index) => (index % 2 === 0 ? text : element('code', {}, text)));
}

/** Creates an icon from a `<symbol>` of index.html. `label` is for screen readers, if the icon says more than the text. */
export function icon(symbol: string, label?: string): SVGElement {
  const use = svgElement('use', { href: `#icon-${symbol}` });
  const role = label === undefined ? { 'aria-hidden': 'true' } : { role: 'img', 'aria-label': label };
  return svgElement('svg', { class: `icon icon-${symbol}`, ...role }, use);
}

export function svgElement(
  name: keyof SVGElementTagNameMap,
  attributes: Attributes,
  ...children: readonly Child[]
): SVGElement {
  return filled(document.createElementNS(SVG, name), attributes, children);
}

const SVG = 'http://www.w3.org/2000/svg';

function filled<T extends Element>(target: T, attributes: Attributes, children: readonly Child[]): T {
  for (const [name, value] of Object.entries(attributes))
    if (value !== undefined) target.setAttribute(name, value);
  for (const child of children)
    if (child !== undefined)
      target.append(typeof child === 'string' ? withWholeWords(withoutRawText(child)) : child);
  return target;
}

/** Browsers would break a line within these. */
const KEPT_TOGETHER = [
  // An option, a date or a path.
  /\S*[-/?]\S+/,
  // `1.0 MiB`, `1m 18s` and `2 of 3`.
  /\S*\d (?:[KMGT]iB|B|ms|s|min|h)\b\S*/,
  /\S*\d[dhm] \d+[hms]\b\S*/,
  /\d+ of \d+(?= member)/,
];
const BREAKABLE_WORD = new RegExp(`(?<!\\S)(${KEPT_TOGETHER.map(({ source }) => source).join('|')})`);

/** Returns one node, because a flex container would treat several as separate items. */
function withWholeWords(text: string): Node | string {
  const parts = text.split(BREAKABLE_WORD);
  if (parts.length === 1) return text;
  const word = (textContent: string): Node =>
    Object.assign(document.createElement('span'), { className: 'word', textContent });
  const whole = document.createElement('span');
  whole.append(...parts.map((part, index) => (index % 2 === 0 ? part : word(part))));
  return whole;
}
