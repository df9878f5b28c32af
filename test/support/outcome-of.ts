import { AgentError } from '../../src/base/errors/agent-error.ts';

/** Returns 'read' if the function succeeds, else the error code or the error text. */
export function outcomeOf(read: () => unknown): string {
  try {
    read();
    return 'read';
  } catch (error) {
    return error instanceof AgentError ? error.code : String(error);
  }
}
