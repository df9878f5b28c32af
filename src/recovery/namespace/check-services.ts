import { PATHS } from '../../etcd/kubernetes/object-key.ts';
import { objectName, shownName } from '../../etcd/kubernetes/resources.ts';
import { allocationsOf } from '../../etcd/kubernetes/specs.ts';
import { finding, type NamespaceFinding } from './finding.ts';
import type { LiveObjects } from './live-objects.ts';
import type { PlannedObject } from './plan-namespace.ts';

/**
 * Finds the addresses and node ports of planned Services that other Services have now. The API server
 * refuses such a Service, but a write to etcd bypasses it.
 */
export async function* checkServices(
  objects: readonly PlannedObject[],
  live: LiveObjects,
): AsyncGenerator<NamespaceFinding> {
  const services = objects.filter(({ path }) => path === PATHS.services);
  for (const service of services.filter(({ uid }) => uid === undefined)) {
    yield finding(
      'unreadable',
      service,
      'is encrypted or unreadable: its address and node ports can be taken',
    );
  }
  const wanted = new Map(services.flatMap((service) => service.allocations.map((each) => [each, service])));
  if (wanted.size === 0) return;
  const replaced = new Set(services.map(objectName));
  for await (const other of live.list(PATHS.services)) {
    if (replaced.has(objectName(other))) continue;
    if (other.object === undefined) {
      yield finding(
        'unreadable',
        other,
        'is encrypted or unreadable: it can have the same address or node port',
      );
      continue;
    }
    for (const allocation of allocationsOf(other.object)) {
      const service = wanted.get(allocation);
      if (service === undefined) continue;
      yield finding('taken', service, `its ${shownName(allocation)} now belongs to ${objectName(other)}`);
    }
  }
}
