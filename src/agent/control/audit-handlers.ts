import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** Handles audit entries from commands that do their work without the agent. */
export function auditHandlers({ audit }: Pick<AgentParts, 'audit'>): Pick<ControlHandlers, 'audit.note'> {
  return {
    'audit.note': async (note) => {
      await audit.append({ event: 'restore-keys', ...note });
      return {};
    },
  };
}
