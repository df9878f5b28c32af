import { fstatSync } from 'node:fs';
import { destination, pino, type DestinationStream } from 'pino';
import { AgentError } from '../errors/agent-error.ts';
import { escapeControlCharacters } from '../text/control-characters.ts';
import type { Log, LogFields } from './log.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

interface LoggerOptions {
  /** The lowest level that is logged. */
  readonly level: LogLevel;
  /** The name of the agent, added to every line. */
  readonly name: string;
  /** Receives one line at a time. Default: stderr. */
  readonly sink?: DestinationStream;
  /** Begins each line with its priority, such as `<4>`, which journald removes: see `isJournal`. */
  readonly hasPriorities?: boolean;
}

const STDERR = 2;
/** As in syslog(3). */
const PRIORITIES: Readonly<Record<string, number>> = { debug: 7, info: 6, warn: 4, error: 3 };
/** Lines wait in memory while stderr is a file on a full disk. Later ones are dropped. */
const MAX_WAITING_BYTES = 1024 * 1024;

/**
 * Creates the log. Each line is a JSON object: `{"level", "time", "name", …fields, "message"}`.
 * Times are ISO 8601 in UTC.
 */
export function createLogger(
  options: LoggerOptions,
): Log & { flush(): void; setLevel(level: LogLevel): void } {
  const { sink, flush } =
    options.sink === undefined ? openStderr() : { sink: options.sink, flush: () => undefined };
  const prefixOf = options.hasPriorities === true ? priorityOf : (): string => '';
  const logger = pino(
    {
      level: options.level,
      base: { name: options.name },
      messageKey: 'message',
      timestamp: pino.stdTimeFunctions.isoTime,
      formatters: { level: (label) => ({ level: label }) },
      // `cleanFields` has already expanded errors. The serializer of pino would drop code and hint.
      serializers: { err: (value: unknown) => value },
      // JSON leaves C1 and the controls of direction as they are, and a log is often read on a terminal.
      hooks: { streamWrite: (line) => `${prefixOf(line)}${escapeControlCharacters(line.trimEnd())}\n` },
    },
    sink,
  );
  return {
    ...logWith(logger, {}),
    flush,
    setLevel: (level) => {
      logger.level = level;
    },
  };
}

/**
 * Reports whether stderr goes to journald. The variable alone does not tell, because a process
 * inherits it also if its output goes to a file or a pipe: see systemd.exec(5).
 *
 * @param journalStream - The value of JOURNAL_STREAM: `device:inode`.
 */
export function isJournal(journalStream: string | undefined): boolean {
  // Node opens /dev/null in place of a closed stderr, so this cannot fail.
  const { dev, ino } = fstatSync(STDERR, { bigint: true });
  return journalStream === `${dev}:${ino}`;
}

function priorityOf(line: string): string {
  const level = /^\{"level":"(\w+)"/.exec(line)?.[1] ?? '';
  return `<${PRIORITIES[level] ?? 3}>`;
}

/** Writes synchronously, so that the last lines before a crash are not lost. */
function openStderr(): { sink: DestinationStream; flush: () => void } {
  const sink = destination({ dest: STDERR, sync: true, maxLength: MAX_WAITING_BYTES });
  // The agent must keep running if stderr is closed.
  sink.on('error', () => undefined);
  // An empty write tries the waiting lines once. `flushSync` blocks while the disk is full.
  const flush = (): void => {
    sink.write('');
  };
  // A dropped line causes no write, so the waiting lines would stay for ever.
  sink.on('drop', flush);
  return { sink, flush };
}

function logWith(logger: pino.Logger, bound: LogFields): Log {
  const at =
    (level: LogLevel) =>
    (fields: LogFields, message: string): void => {
      if (logger.isLevelEnabled(level)) logger[level](cleanFields({ ...bound, ...fields }), message);
    };
  return {
    debug: at('debug'),
    info: at('info'),
    warn: at('warn'),
    error: at('error'),
    with: (fields) => logWith(logger, { ...bound, ...fields }),
  };
}

const REDACTED = '[redacted]';
const MAX_DEPTH = 6;
const MAX_ITEMS = 100;
const MAX_TEXT_CHARS = 8192;

/**
 * Returns a copy that is safe to log. Errors are expanded, values with names like `password` are
 * redacted, and depth, number of entries and text length are limited. Paths of secret files
 * (`secretFile`) stay.
 */
function cleanFields(fields: LogFields): Record<string, unknown> {
  return cleanEntries(fields, 0);
}

/**
 * Expands an error and its causes. An AgentError has code, hint and details. Other errors have a
 * stack.
 */
function describeError(error: Error, depth = 0): Record<string, unknown> {
  const isAgentError = error instanceof AgentError;
  return {
    type: error.name,
    ...(isAgentError
      ? { code: error.code, message: cleanText(error.message), hint: error.hint, retryable: error.retryable }
      : { ...systemFields(error), message: cleanText(error.message), stack: cleanText(error.stack ?? '') }),
    ...(isAgentError && Object.keys(error.details).length > 0
      ? { details: cleanEntries(error.details, depth + 1) }
      : {}),
    ...(error instanceof AggregateError ? { errors: clean(error.errors, depth + 1) } : {}),
    ...(error.cause === undefined ? {} : { cause: clean(error.cause, depth + 1) }),
  };
}

function systemFields(error: Error): Record<string, unknown> {
  return 'code' in error ? { code: clean(error.code, MAX_DEPTH) } : {};
}

function cleanEntries(fields: object, depth: number): Record<string, unknown> {
  const entries = Object.entries(fields).slice(0, MAX_ITEMS);
  return Object.fromEntries(
    entries.map(([name, value]) => [name, isSecretName(name) ? REDACTED : clean(value, depth + 1)]),
  );
}

function isSecretName(name: string): boolean {
  return /passw|secret|token|credential|authorization|private_?key/i.test(name) && !/(File|Path)$/.test(name);
}

function clean(value: unknown, depth: number): unknown {
  if (typeof value === 'string') return cleanText(value);
  if (typeof value === 'bigint') return value.toString();
  if (typeof value !== 'object' || value === null) return typeof value === 'function' ? undefined : value;
  if (depth > MAX_DEPTH) return '…';
  return cleanObject(value, depth);
}

function cleanObject(value: object, depth: number): unknown {
  if (value instanceof Error) return describeError(value, depth);
  if (value instanceof Date) return Number.isNaN(value.getTime()) ? 'invalid date' : value.toISOString();
  if (ArrayBuffer.isView(value)) return `${value.byteLength} bytes`;
  if (value instanceof Map || value instanceof Set) return clean([...value], depth);
  if (Array.isArray(value)) return value.slice(0, MAX_ITEMS).map((item) => clean(item, depth + 1));
  return cleanEntries(value, depth);
}

function cleanText(text: string): string {
  return text.length <= MAX_TEXT_CHARS
    ? text
    : `${text.slice(0, MAX_TEXT_CHARS)}… (${text.length} characters)`;
}
