import type { Log } from '../../src/base/log/log.ts';

/** A log for tests that do not check log messages. */
export const silentLog: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  with: () => silentLog,
};
