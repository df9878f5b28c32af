import { basename, isAbsolute } from 'node:path';
import { etcdVersion } from './etcd-version.ts';
import { programsIn } from './programs-in.ts';

/** Where the agent looks for the etcd program of this host. */
export interface ProgramSources {
  /** The configured binary (`etcd.binary`). */
  readonly etcdPath?: string;
  /** Returns the program that the supervisor starts, if it is known. */
  readonly startProgram?: (signal: AbortSignal) => Promise<string | undefined>;
  /** Directories in the format of PATH. */
  readonly searchPath: string;
}

/** The etcd binary that the next start runs. */
export interface EtcdToRun {
  readonly version?: string;
  /** The binary, or one on PATH of the same minor release. A test restore can run it. */
  readonly path?: string;
}

/**
 * Finds the etcd that the next start runs. After a package upgrade its version differs from the
 * running one.
 *
 * Sources, in this order: the configured binary, the program of the unit or of the start command,
 * the version that the running member reports, and the etcd on PATH. A program with another name
 * than `etcd` is a wrapper and is never run here. Returns an empty object when all sources fail.
 */
export async function etcdToRun(
  sources: ProgramSources,
  running: string | undefined,
  signal: AbortSignal,
): Promise<EtcdToRun> {
  const { searchPath } = sources;
  const named = sources.etcdPath ?? (await programOf(sources, signal));
  const version =
    named === undefined ? undefined : await readVersion({ etcdPath: named, searchPath }, signal);
  if (named !== undefined && version !== undefined) return { version, path: named };
  const found = await etcdOnPath(searchPath, signal);
  if (running === undefined) return found;
  // A test restore must use the same minor release as the running etcd.
  const isSameMinor = found.version !== undefined && minorOf(found.version) === minorOf(running);
  return { version: running, ...(isSameMinor && found.path !== undefined ? { path: found.path } : {}) };
}

async function etcdOnPath(searchPath: string, signal: AbortSignal): Promise<EtcdToRun> {
  const [path] = await programsIn(searchPath, ['etcd']);
  if (path === undefined) return {};
  const version = await readVersion({ etcdPath: path, searchPath }, signal);
  return version === undefined ? {} : { version, path };
}

function minorOf(version: string): string {
  return version.split('.').slice(0, 2).join('.');
}

async function programOf({ startProgram }: ProgramSources, signal: AbortSignal): Promise<string | undefined> {
  const named = await startProgram?.(signal);
  return named !== undefined && isAbsolute(named) && basename(named) === 'etcd' ? named : undefined;
}

async function readVersion(
  search: { readonly etcdPath?: string; readonly searchPath: string },
  signal: AbortSignal,
): Promise<string | undefined> {
  try {
    return await etcdVersion(search, signal);
  } catch {
    signal.throwIfAborted();
    // The plan shows the version as unknown.
    return undefined;
  }
}
