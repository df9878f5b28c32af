const MAX_LINES = 6;
const MAX_LINE_CHARS = 300;

/** Error lines in the format of zap, of capnslog (etcd 3.4) or of the Go runtime. */
const ERROR_LINE = /"level":"(error|fatal|panic|dpanic)"|\s[EC] \| |^(panic|fatal error|runtime): /;

/**
 * Returns the first error lines from an etcd log, or its last lines if there are no errors. Uses
 * the first ones because a long stack trace follows a panic.
 */
export function errorLines(log: string): string {
  const lines = log.split('\n').filter((line) => line.trim() !== '');
  const errors = lines.filter((line) => ERROR_LINE.test(line));
  const chosen = errors.length === 0 ? lines.slice(-MAX_LINES) : errors.slice(0, MAX_LINES);
  return chosen.length === 0 ? '(the log is empty)' : chosen.map(formatLine).join('\n');
}

/** Returns `msg: error` for a JSON line. */
function formatLine(line: string): string {
  const short = (text: string): string =>
    text.length > MAX_LINE_CHARS ? `${text.slice(0, MAX_LINE_CHARS)}…` : text;
  if (!line.startsWith('{')) return short(line.trim());
  try {
    const { msg, error } = JSON.parse(line) as { readonly msg?: unknown; readonly error?: unknown };
    return short([msg, error].filter((text) => typeof text === 'string').join(': '));
  } catch {
    return short(line);
  }
}
