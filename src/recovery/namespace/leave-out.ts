import { PATHS } from '../../etcd/kubernetes/object-key.ts';
import { hasSelector } from '../../etcd/kubernetes/specs.ts';
import type { StoredObject } from '../../etcd/kubernetes/stored-object.ts';

export type LeftOutReason = 'controlled-pod' | 'event' | 'endpoints' | 'in-deletion';

/** `undefined` stands for a value that is encrypted, unreadable or absent. */
export interface ObjectToJudge {
  readonly path: string;
  readonly object: StoredObject | undefined;
  /** For Endpoints: the Service of the same name. */
  readonly service: StoredObject | undefined;
}

/**
 * Decides whether an object stays deleted. Controllers make new Pods and endpoints, and the old ones
 * have addresses that other Pods can have by now. Nobody would make those again that a person wrote.
 */
export function reasonToLeaveOut({ path, object, service }: ObjectToJudge): LeftOutReason | undefined {
  if (path === PATHS.events) return 'event';
  if (path === PATHS.endpoints && !isWithoutSelector(service)) return 'endpoints';
  if (object === undefined) return path === PATHS.endpointSlices ? 'endpoints' : undefined;
  const hasController = object.owners.some(({ isController }) => isController);
  return (
    (hasController ? CONTROLLED.get(path) : undefined) ?? (object.isInDeletion ? 'in-deletion' : undefined)
  );
}

const CONTROLLED = new Map<string, LeftOutReason>([
  [PATHS.pods, 'controlled-pod'],
  [PATHS.endpointSlices, 'endpoints'],
]);

function isWithoutSelector(service: StoredObject | undefined): boolean {
  return service !== undefined && !hasSelector(service);
}
