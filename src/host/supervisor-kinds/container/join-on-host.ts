import type { AgentError } from '../../../base/agent-error.ts';
import { parseOwner } from '../../../etcd/data-directory/ownership.ts';
import type { ContainerFacts } from '../../../formats/container-inspect.ts';
import { MAX_OPEN_PATHS } from '../../discovery/other-user.ts';
import { joinByHand } from '../join-by-hand.ts';
import type { HostSections, LaunchForJoin } from '../supervisor-kind.ts';
import { volumesOf } from './container-facts.ts';
import { nextEtcdOf } from './next-etcd.ts';

/**
 * With the network and the files of the host, the copy of etcd's program can stand in for its container.
 *
 * @throws {AgentError} `JOIN_UNSUPPORTED` with the steps by hand.
 */
export async function launchOnHostOf(
  facts: ContainerFacts,
  program: string,
  configured: HostSections['etcd'],
): Promise<LaunchForJoin> {
  const refuse = (found: string): AgentError =>
    joinByHand(`the container ${facts.Name} ${found}`, configured);
  if (facts.HostConfig.NetworkMode !== 'host') throw refuse('does not use the network of the host');
  const next = await nextEtcdOf(facts);
  if (next === undefined || next.configFile !== undefined)
    throw refuse('starts etcd with a script or a configuration file');
  if (next.unmapped.length > 0) throw refuse(`has ${next.unmapped.join(', ')} on no volume`);
  // Root prepares this start, so a variable such as LD_PRELOAD must not come from the image.
  const environment = Object.fromEntries(
    Object.entries(next.launch.environment).filter(([name]) => name.startsWith('ETCD_')),
  );
  const launch = { ...next.launch, argv: [program, ...next.launch.argv.slice(1)], environment };
  const values = [...launch.argv, ...Object.values(environment)];
  const paths = volumesOf(facts).filter((path) => values.some((value) => value.includes(path)));
  if (paths.length > MAX_OPEN_PATHS)
    throw refuse(`has the files of etcd on more than ${MAX_OPEN_PATHS} volumes`);
  if (configured.owner === undefined) throw refuse('has an unknown user, because etcd.owner is not set');
  return { launch, asUser: [], otherUser: { ...(await parseOwner(configured.owner)), paths } };
}
