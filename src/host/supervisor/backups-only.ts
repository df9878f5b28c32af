import { AgentError } from '../../base/agent-error.ts';

export const BY_HAND_TEXT =
  'a restore of the cluster is by hand: `lifeboat restore plan` prints the commands';

export function backupsOnly(hosts: string): AgentError {
  return new AgentError(
    'RESTORE_BY_HAND',
    `supervisor.kind is none on ${hosts}, so no agent stops or starts etcd there`,
  );
}
