/**
 * Shows `content` in the section with this ID, and hides the section if there is none. Changes only what differs, so that
 * the focus and selected text stay.
 */
export function show(id: string, content: readonly Element[]): void {
  const section = document.getElementById(id);
  if (section === null) throw new Error(`index.html has no #${id}`);
  section.hidden = content.length === 0;
  updateChildren(section, content);
}

function updateChildren(shown: Element, wanted: readonly Node[]): void {
  const present = [...shown.childNodes];
  for (const [index, node] of wanted.entries()) {
    const old = present[index];
    if (old === undefined) shown.append(node);
    else if (!updateNode(old, node)) old.replaceWith(node);
  }
  for (const old of present.slice(wanted.length)) old.remove();
}

/** @returns `false` if the nodes are of different kinds. */
function updateNode(shown: Node, wanted: Node): boolean {
  if (shown instanceof Text && wanted instanceof Text) {
    if (shown.data !== wanted.data) shown.data = wanted.data;
    return true;
  }
  if (!(shown instanceof Element && wanted instanceof Element)) return false;
  if (shown.localName !== wanted.localName) return false;
  updateAttributes(shown, wanted);
  updateChildren(shown, [...wanted.childNodes]);
  return true;
}

function updateAttributes(shown: Element, wanted: Element): void {
  for (const name of shown.getAttributeNames()) if (!wanted.hasAttribute(name)) shown.removeAttribute(name);
  for (const name of wanted.getAttributeNames()) {
    const value = wanted.getAttribute(name) ?? '';
    if (shown.getAttribute(name) !== value) shown.setAttribute(name, value);
  }
}
