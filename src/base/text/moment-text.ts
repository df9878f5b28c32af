/** `2026-12-26T16:59:57Z`, with milliseconds if there are any. `--at` reads it as the same time. */
export function momentText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace('.000Z', 'Z');
}
