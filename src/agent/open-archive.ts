import type { Config } from '../host/config/config-schema.ts';
import type { AgentParts } from './agent-parts.ts';

export function openArchive(config: Config): Pick<AgentParts, 'archive' | 'localLog'> {
  const read = (): never => {
    throw new Error('this host has no pieces');
  };
  return { archive: undefined, localLog: { name: config.agent.name, list: () => Promise.resolve([]), read } };
}
