import { AgentError } from '../../base/errors/agent-error.ts';

export function backupsOnly(hosts: string): AgentError {
  return new AgentError(
    'RESTORE_BY_HAND',
    `supervisor.kind is none on ${hosts}, so no agent stops or starts etcd there`,
  );
}
