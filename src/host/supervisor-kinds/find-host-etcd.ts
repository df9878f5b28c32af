import { listEtcds } from '../discovery/launch/etcd-processes.ts';
import type { FoundEtcd } from '../discovery/launch/found-etcd.ts';
import {
  findEtcd,
  fullUnitName,
  runningEtcd,
  type DiscoveryOptions,
  type EtcdTarget,
} from '../discovery/member/find-etcd.ts';
import { etcdOfNamedContainer, withContainerOf } from './container/find-container.ts';

/** Like `findEtcd`, and also asks the engine of a container. @throws {AgentError} As `findEtcd`. */
export async function findHostEtcd(target: EtcdTarget, options: DiscoveryOptions): Promise<FoundEtcd> {
  if (target.container === undefined) {
    const etcd = await findEtcd(target, options);
    const isPod = etcd.staticPod !== undefined || etcd.isOrdinaryPod === true;
    return etcd.contained && !isPod ? await withContainerOf(etcd, options) : etcd;
  }
  const etcd = await etcdOfNamedContainer(target.container, options);
  return target.unit === undefined ? etcd : { ...etcd, unit: fullUnitName(target.unit) };
}

/** Returns the members that run in containers of this host. A peer URL does not show that. */
export async function membersInContainers<Member extends { readonly peerUrls: readonly string[] }>(
  members: readonly Member[],
  options: DiscoveryOptions,
): Promise<Member[]> {
  const urls: string[] = [];
  for (const pid of await listEtcds()) {
    const found = await runningEtcd(pid, options).catch(() => undefined);
    if (found?.contained === true) urls.push(...found.settings.peerUrls);
  }
  return members.filter(({ peerUrls }) => peerUrls.some((url) => urls.includes(url)));
}
