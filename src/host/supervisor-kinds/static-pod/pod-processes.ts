import { readFileSync, readlinkSync } from 'node:fs';
import { systemCodeOf } from '../../../base/errors/agent-error.ts';
import { commandLineOf } from '../../procfs/open-files.ts';
import { identifyProcess, processIds, type ProcessIdentity } from '../../procfs/process-identity.ts';
import { containerIn } from './pod-names.ts';

export interface PodProcess extends ProcessIdentity {
  readonly uid: string;
  readonly argv: readonly string[];
}

/**
 * Returns the processes in one container of the pods with these UIDs, the oldest first. A name or a
 * command line proves nothing: an ordinary pod can run the same program.
 */
export async function processesOfPods(uids: readonly string[], container: string): Promise<PodProcess[]> {
  if (uids.length === 0) return [];
  const found: PodProcess[] = [];
  // The table of mounts is long, and most processes share it.
  const byNamespace = new Map<string, ReturnType<typeof containerIn>>();
  for (const pid of await processIds()) {
    const namespace = ifReadable(() => readlinkSync(`/proc/${pid}/ns/mnt`)) ?? `${pid}`;
    if (!byNamespace.has(namespace)) {
      const mounts = ifReadable(() => readFileSync(`/proc/${pid}/mountinfo`, 'utf8'));
      if (mounts === undefined) continue;
      byNamespace.set(namespace, containerIn(mounts));
    }
    const place = byNamespace.get(namespace);
    if (place?.container !== container || !uids.includes(place.uid)) continue;
    const identity = await identifyProcess(pid);
    if (identity !== undefined) found.push({ ...identity, uid: place.uid, argv: await commandLineOf(pid) });
  }
  return found.sort((left, right) => left.startTicks - right.startTicks || left.pid - right.pid);
}

/** Whether the runtime still prepares the container. The same process then becomes its program. */
export function isRuntimeHelper({ argv: [, first] }: PodProcess): boolean {
  return first === 'init';
}

/** The mounts of a zombie give EINVAL. Everybody may read the mounts of a process, but not its namespace. */
function ifReadable(read: () => string): string | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH', 'EINVAL', 'EACCES', 'EPERM'].includes(systemCodeOf(error) ?? ''))
      return undefined;
    throw error;
  }
}
