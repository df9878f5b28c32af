import type * as z from 'zod';
import { AgentError } from '../../base/errors/agent-error.ts';

/**
 * Without this option, zod reports every error in a message. 1 MiB of small invalid items then
 * blocks the event loop for more than a minute.
 */
export const STOP_AT_FIRST_ERROR: z.core.ParseContextInternal<z.core.$ZodIssue> = { abortEarly: true };

const MAX_ERROR_CHARS = 500;

/**
 * Parses a message from another agent. The work is limited by the limits in the schema.
 *
 * @param what - What the message is, for the error: `parameters of host.probe`.
 * @throws {AgentError} `FRAME_INVALID` with the first invalid field.
 */
export function parseMessage<S extends z.ZodType>(schema: S, message: unknown, what: string): z.output<S> {
  const parsed = schema.safeParse(message, STOP_AT_FIRST_ERROR);
  if (parsed.success) return parsed.data;
  const [issue] = parsed.error.issues;
  const field = (issue?.path ?? []).map(String).join('.');
  const problem = `${field === '' ? '' : `${field}: `}${issue?.message ?? 'unexpected value'}`;
  throw new AgentError('FRAME_INVALID', `invalid ${what}: ${problem.slice(0, MAX_ERROR_CHARS)}`);
}
