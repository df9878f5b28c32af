import { withoutRawText } from '../../base/messages/raw-text.ts';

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
    if (child !== undefined) target.append(typeof child === 'string' ? withoutRawText(child) : child);
  return target;
}
