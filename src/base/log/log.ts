/** The fields of a log line. */
export type LogFields = Readonly<Record<string, unknown>>;

/** The log. Messages are constant from `warn` up. Variable parts go into the fields. */
export interface Log {
  debug(fields: LogFields, message: string): void;
  info(fields: LogFields, message: string): void;
  warn(fields: LogFields, message: string): void;
  error(fields: LogFields, message: string): void;
  /** Returns a log that adds these fields to every line. */
  with(fields: LogFields): Log;
}

/** For a command that uses a part of the agent. */
export const NO_LOG: Log = {
  debug: () => undefined,
  info: () => undefined,
  warn: () => undefined,
  error: () => undefined,
  with: () => NO_LOG,
};
