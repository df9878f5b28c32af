import { AgentError } from '../../base/errors/agent-error.ts';

/** Returns the error for invalid content of a page. */
export function damagedPage(page: number, found: string): AgentError {
  return new AgentError('SNAPSHOT_DAMAGED', `page ${page} of the database is damaged: ${found}`, {
    details: { page },
  });
}
