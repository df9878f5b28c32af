import { stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { namesIn } from '../../../base/files/directories.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { lastLogLines } from '../../supervisor/log-file.ts';
import { isLogDirectoryOf, type PodName } from './pod-names.ts';

/** The log of one run of a container. */
export interface RunLog {
  readonly path: string;
  /** How often the kubelet had restarted the container before this run. */
  readonly restarts: number;
  readonly sizeBytes: number;
  /** The time from the start to the last line. 0 if the file system does not record the start. */
  readonly lengthMs: number;
  readonly writtenAtMs: number;
}

/** The runtime puts the time, the stream and a tag before each line. */
const RUNTIME_PREFIX = /^\S+ std(?:out|err) \S+ ?/gm;

/** Returns the logs that the kubelet has kept of the pod's container, the newest first. */
export async function logsOfPod(podLogDir: string, pod: PodName): Promise<RunLog[]> {
  const logs: RunLog[] = [];
  for (const name of await namesIn(podLogDir)) {
    if (!isLogDirectoryOf(pod, name)) continue;
    const directory = join(podLogDir, name, pod.container);
    for (const file of (await namesIn(directory)).filter((entry) => /^\d+\.log$/.test(entry))) {
      const path = join(directory, file);
      const found = await ifPresent(stat(path));
      if (found === undefined) continue;
      logs.push({
        path,
        restarts: Number(basename(file, '.log')),
        sizeBytes: found.size,
        lengthMs: found.birthtimeMs > 0 ? found.mtimeMs - found.birthtimeMs : 0,
        writtenAtMs: found.mtimeMs,
      });
    }
  }
  return logs.sort((left, right) => right.writtenAtMs - left.writtenAtMs);
}

/** Returns the last lines as the program wrote them. Empty if the kubelet has removed the log. */
export async function lastLinesOf({ path }: RunLog): Promise<string> {
  return ((await ifPresent(lastLogLines(path))) ?? '').replaceAll(RUNTIME_PREFIX, '');
}
