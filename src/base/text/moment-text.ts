/** `2026-11-23 14:30:00 UTC`, from milliseconds since the epoch or ISO 8601. */
export function formatTime(time: number | string): string {
  return `${new Date(time).toISOString().slice(0, 19).replace('T', ' ')} UTC`;
}

/** `2026-12-26T16:59:57Z`, with milliseconds if there are any. `--at` reads it as the same time. */
export function momentText(timeMs: number): string {
  return new Date(timeMs).toISOString().replace('.000Z', 'Z');
}
