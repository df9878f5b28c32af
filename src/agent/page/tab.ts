import type { Level } from './level.ts';

const COLOURS = {
  ok: '#1a7f4b',
  warning: '#c77700',
  down: '#d1242f',
  unknown: '#6b7280',
  busy: '#2f6feb',
} as const satisfies Record<Level, string>;

const SHAPES = {
  ok: '<circle cx="8" cy="8" r="7"/>',
  warning: '<path d="M8 1l7 14H1z"/>',
  down: '<path d="M1 1h14v14H1z"/>',
  unknown: '<circle cx="8" cy="8" r="5.5" fill="none" stroke-width="3"/>',
  busy: '<path d="M8 1l7 7-7 7-7-7z"/>',
} as const satisfies Record<Level, string>;

/** Shows the state in the browser's tab, so that it is visible while another page is open. */
export function showTab(level: Level, word: string): void {
  const title = `${word} · etcd-lifeboat`;
  if (document.title === title) return;
  document.title = title;
  const colour = COLOURS[level];
  const image = `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 16 16" fill="${colour}" stroke="${colour}">${SHAPES[level]}</svg>`;
  document
    .querySelector('link[rel=icon]')
    ?.setAttribute('href', `data:image/svg+xml,${encodeURIComponent(image)}`);
}
