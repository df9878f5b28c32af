import { AgentError } from '../../base/errors/agent-error.ts';
import { shellCommand } from '../../base/text/shell-word.ts';
import { memberDirOf } from '../../etcd/data-directory/paths.ts';
import type { HostSections } from './supervisor-kind.ts';

/** Refuses a rejoin, and names the steps by hand. */
export function joinByHand(
  reason: string,
  { memberName, peerUrls, dataDir }: HostSections['etcd'],
): AgentError {
  const add = shellCommand(['etcdctl', 'member', 'add', memberName, '--peer-urls', peerUrls.join(',')]);
  const steps = [
    `stop etcd here, and move ${memberDirOf(dataDir)} away`,
    `on a member with quorum, run \`etcdctl member remove ID\` and \`${add}\``,
    'start etcd here with the ETCD_INITIAL_CLUSTER and ETCD_INITIAL_CLUSTER_STATE that this prints',
  ];
  return new AgentError(
    'JOIN_UNSUPPORTED',
    `${reason}, so the agent cannot start a new member. By hand: ${steps.join('; ')}`,
  );
}
