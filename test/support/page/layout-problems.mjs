/* global document, getComputedStyle, innerWidth, NodeFilter, scrollTo, SVGElement */

// Runs in the browser. Its last expression is a line for each defect of the page's layout.

/** For rounding. */
const TOLERANCE_PX = 1;
/** The rectangle of a text includes space above and below its letters, which lines may share. */
const BLANK_SHARE = 0.2;
/** A number and its unit count as one word. */
const WORD = /[\d.,]+ (?:[KMGT]iB|ms|s|min|h)\b|\d+m \d+s\b|\S+/g;

function isVisible(element) {
  return element.checkVisibility() && element.closest('.spoken') === null;
}

/** Returns the element itself, or the nearest one around it that has a box with lines. */
function boxOf(element) {
  return getComputedStyle(element).display === 'inline' ? boxOf(element.parentElement) : element;
}

function nameOf(element) {
  const own = element.id === '' ? [element.localName, ...element.classList].join('.') : `#${element.id}`;
  const section = element.parentElement?.closest('[id]');
  return section ? `#${section.id} ${own}` : own;
}

/** Returns each visible word, with a rectangle for each line that it stands in. */
function listWords() {
  const words = [];
  const nodes = document.createTreeWalker(document.body, NodeFilter.SHOW_TEXT);
  while (nodes.nextNode()) {
    const node = nodes.currentNode;
    if (!isVisible(node.parentElement)) continue;
    for (const { 0: text, index } of node.data.matchAll(WORD)) {
      const range = document.createRange();
      range.setStart(node, index);
      range.setEnd(node, index + text.length);
      const parts = [...range.getClientRects()].filter(({ width }) => width > 0).map(lettersIn);
      words.push({ text, parts, box: boxOf(node.parentElement) });
    }
  }
  return words;
}

function lettersIn({ left, right, top, bottom, height }) {
  return { left, right, top: top + BLANK_SHARE * height, bottom: bottom - BLANK_SHARE * height };
}

/** A long path must break on a phone. A box that is too narrow for an ordinary word is a defect. */
function mustBreak({ parts, box }) {
  const width = parts.reduce((sum, { left, right }) => sum + right - left, 0);
  const { paddingLeft, paddingRight } = getComputedStyle(box);
  const line = box.clientWidth - parseFloat(paddingLeft) - parseFloat(paddingRight);
  return width > line - TOLERANCE_PX && line > innerWidth / 2;
}

function isBroken(word) {
  return word.parts.some(({ top }) => top > word.parts[0].bottom) && !mustBreak(word);
}

function overlaps(a, b) {
  return (
    Math.min(a.right, b.right) - Math.max(a.left, b.left) > TOLERANCE_PX &&
    Math.min(a.bottom, b.bottom) - Math.max(a.top, b.top) > TOLERANCE_PX
  );
}

function leaves(inner, box) {
  const { left, right, top, bottom } = box.getBoundingClientRect();
  const beyond = [left - inner.left, inner.right - right, top - inner.top, inner.bottom - bottom];
  return Math.max(...beyond) > TOLERANCE_PX;
}

function findOverlaps(words) {
  return words.flatMap((word, index) =>
    words
      .slice(index + 1)
      .filter((other) => word.parts.some((a) => other.parts.some((b) => overlaps(a, b))))
      .map((other) => `"${word.text}" overlaps "${other.text}" in ${nameOf(word.box)}`),
  );
}

/** An SVG image cuts off its own content, and the words stand for the inline elements. */
function findLeavingElements() {
  return [...document.body.querySelectorAll('*')]
    .filter((element) => isVisible(element) && !(element.parentElement instanceof SVGElement))
    .filter((element) => element instanceof SVGElement || boxOf(element) === element)
    .map((element) => ({ element, box: boxOf(element.parentElement) }))
    .filter(({ element, box }) => leaves(element.getBoundingClientRect(), box))
    .map(({ element, box }) => `${nameOf(element)} leaves ${nameOf(box)}`);
}

function findProblems() {
  // The note about a lost connection covers what is scrolled under it.
  scrollTo(0, 0);
  const words = listWords();
  if (words.length === 0) return ['the page has no text'];
  return [
    ...words.filter(isBroken).map(({ text, box }) => `"${text}" breaks in ${nameOf(box)}`),
    ...findOverlaps(words),
    ...words
      .filter(({ parts, box }) => parts.some((part) => leaves(part, box)))
      .map(({ text, box }) => `"${text}" leaves ${nameOf(box)}`),
    ...findLeavingElements(),
    ...(document.documentElement.scrollWidth > innerWidth ? ['the page is wider than its window'] : []),
  ];
}

[...new Set(findProblems())];
