import { destination, pino, type DestinationStream } from 'pino';
import { escapeControlCharacters } from '../control-characters.ts';
import { cleanFields } from './clean-fields.ts';
import type { Log, LogFields } from './log.ts';

export type LogLevel = 'debug' | 'info' | 'warn' | 'error';

interface LoggerOptions {
  /** The lowest level that is logged. */
  readonly level: LogLevel;
  /** The name of the agent, added to every line. */
  readonly name: string;
  /** Receives one line at a time. Default: stderr. */
  readonly sink?: DestinationStream;
}

const STDERR = 2;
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
      hooks: { streamWrite: (line) => `${escapeControlCharacters(line.trimEnd())}\n` },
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
