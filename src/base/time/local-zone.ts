import { spawnSync } from 'node:child_process';

/** For a `TZ` that it cannot read, `date` prints UTC under another name than these. */
const NAMES_OF_UTC = /^(UTC|UCT|GMT|WET|[+-]00)$/;

/**
 * Returns the local time zone at a time, such as `+0100` and `CET`. `undefined` if unknown.
 * Asks `date`, because Node takes a POSIX rule in `TZ` for UTC, and has other names for the zones.
 */
export function localZoneAt(timeMs: number): { offset: string; name: string } | undefined {
  const { status, stdout } = spawnSync('date', ['-d', `@${Math.floor(timeMs / 1000)}`, '+%z %Z'], {
    encoding: 'utf8',
    timeout: 10_000,
  });
  if (status !== 0) return undefined;
  const [offset = '', name = ''] = stdout.trim().split(' ');
  return Number(offset) !== 0 || NAMES_OF_UTC.test(name) ? { offset, name } : undefined;
}
