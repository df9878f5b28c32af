import type { Writable } from 'node:stream';
import { AgentError, messageOf, systemCodeOf } from '../base/errors/agent-error.ts';

/** The state of an output stream. */
interface WatchedOutput {
  /** Aborted when writing fails, because the reader closed the pipe or the disk is full. */
  readonly gone: AbortSignal;
  /** The write error. A closed pipe (EPIPE), as in `lifeboat … | head`, is not an error. */
  readonly failure: AgentError | undefined;
}

/** Handles the errors of `stream`, which would otherwise end the process. */
export function watchOutput(stream: Writable): WatchedOutput {
  const gone = new AbortController();
  let failure: AgentError | undefined;
  stream.on('error', (cause) => {
    if (systemCodeOf(cause) !== 'EPIPE') {
      failure ??= new AgentError('OUTPUT_UNWRITABLE', `cannot write to stdout: ${messageOf(cause)}`, {
        cause,
      });
    }
    gone.abort();
  });
  return {
    gone: gone.signal,
    get failure() {
      return failure;
    },
  };
}
