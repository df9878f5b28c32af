import { readdirSync, readlinkSync } from 'node:fs';
import { systemCodeOf } from '../../base/errors/agent-error.ts';
import { processIds } from './process-identity.ts';

/** A link in /proc/PID/fd, and the file that it names. */
export interface OpenLink {
  readonly link: string;
  readonly path: string;
}

/** Empty if the process has exited. */
export type OpenLinks = readonly OpenLink[] | 'unreadable';

/** The open files of all other processes. Reads /proc once, at the first question. */
export class OpenFileScan {
  #reading: Promise<ReadonlyMap<number, OpenLinks>> | undefined;

  linksByPid(): Promise<ReadonlyMap<number, OpenLinks>> {
    return (this.#reading ??= processIds().then(
      (pids) => new Map(pids.filter((pid) => pid !== process.pid).map((pid) => [pid, openLinksOf(pid)])),
    ));
  }
}

/**
 * Synchronous, because a host has thousands of these links and the kernel reads them from memory.
 */
export function openLinksOf(pid: number): OpenLinks {
  try {
    return (unlessClosed(() => readdirSync(`/proc/${pid}/fd`)) ?? []).flatMap((descriptor) => {
      const link = `/proc/${pid}/fd/${descriptor}`;
      const path = unlessClosed(() => readlinkSync(link));
      // A descriptor that is no file has a target such as `socket:[1234]`.
      return path?.startsWith('/') === true ? [{ link, path }] : [];
    });
  } catch (error) {
    if (['EACCES', 'EPERM'].includes(systemCodeOf(error) ?? '')) return 'unreadable';
    throw error;
  }
}

/**
 * Whether a file is open whose path has this end, or had it before its deletion. `undefined` if
 * that is unknown.
 */
export function hasOpenFile(links: OpenLinks, pathEnd: string): boolean | undefined {
  if (links === 'unreadable') return undefined;
  return links.some(({ path }) => path.endsWith(pathEnd) || path.endsWith(`${pathEnd} (deleted)`));
}

function unlessClosed<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (['ENOENT', 'ESRCH'].includes(systemCodeOf(error) ?? '')) return undefined;
    throw error;
  }
}
