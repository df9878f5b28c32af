import { AgentError } from '../../base/errors/agent-error.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type Method = 'mesh.invite' | 'mesh.forget';

/** Handles `lifeboat invite` and `lifeboat member forget`. */
export function inviteHandler({ agentList }: Pick<AgentParts, 'agentList'>): Pick<ControlHandlers, Method> {
  const required = (advice = ''): AgentList => {
    if (agentList !== undefined) return agentList;
    throw new AgentError(
      'CONFIG_INVALID',
      `the agents of this cluster do not know each other by their keys. Their peers are those in \`mesh.peers\`${advice}`,
    );
  };
  return {
    'mesh.invite': async ({ name, replaceKey, requestedBy, ...rest }) => {
      const permission = { ...rest, replacesKey: replaceKey, ...(name === undefined ? {} : { name }) };
      return await required().invite(permission, requestedBy);
    },
    'mesh.forget': async ({ name, requestedBy }) => {
      await required(
        `. Remove ${name} there on all hosts, and reload the agents. Its off-site copies stay trusted, unless you use --distrust`,
      ).forget(name, requestedBy);
      return { name };
    },
  };
}
