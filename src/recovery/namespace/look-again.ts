import { checkServices } from './check-services.ts';
import { finding, type NamespaceFinding } from './finding.ts';
import type { LiveObject, LiveObjects } from './live-objects.ts';
import type { PlannedObject } from './plan-namespace.ts';

/** Time for the garbage collector and other controllers to see the objects and act. */
export const SECOND_LOOK_MS = 15_000;

/**
 * Finds the written objects that Kubernetes has not kept, and addresses that it gave out in the meantime.
 *
 * @param revision - Of the last write.
 * @throws {AgentError} The errors of `EtcdClient`.
 */
export async function* lookAgain(
  objects: readonly PlannedObject[],
  live: LiveObjects,
  revision: number,
): AsyncGenerator<NamespaceFinding> {
  for (const written of objects) {
    const fate = fateOf(written, await live.get(written), revision);
    if (fate !== undefined) yield finding('vanished', written, fate);
  }
  for await (const found of checkServices(objects, live)) if (found.reason === 'taken') yield found;
}

function fateOf(
  written: PlannedObject,
  present: LiveObject | undefined,
  revision: number,
): string | undefined {
  if (present === undefined) return 'was deleted again';
  if (present.createRevision > revision) return 'was deleted, and a new object has its name';
  if (present.object === undefined) return undefined;
  if (present.object.uid !== (written.uid ?? present.object.uid)) return 'was replaced by a new object';
  return present.object.isInDeletion ? 'is being deleted again' : undefined;
}
