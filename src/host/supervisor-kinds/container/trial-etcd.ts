import { readlink, stat } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import type { ContainerFacts } from '../../../formats/host/container-inspect.ts';
import { commandLineOf } from '../../procfs/open-files.ts';
import { parentOf } from '../../procfs/process-identity.ts';
import { launchInside, pidOfContainer } from './container-facts.ts';

/** Such as docker-init, catatonit, dumb-init and tini. */
const INIT = /init$|^tini/;
/** An `exec` with a program, and not only with a redirection. */
const EXEC = /^(?!\s*#).*\bexec +[^\s<>\d]/m;

/**
 * Whether a start script will replace this etcd. A script runs a trial as its child. With `exec`, it
 * then becomes the etcd that stays: the first process, or the child of an init. Without `exec`, both
 * look the same.
 */
export async function isTrialEtcd(
  pid: number,
  facts: ContainerFacts | undefined,
): Promise<'yes' | 'no' | 'unknown'> {
  const first = pidOfContainer(facts);
  if (facts === undefined || first === undefined) return 'unknown';
  if (basename(launchInside(facts).argv[0] ?? '') === 'etcd') return 'no';
  const scripts = await scriptsAbove(pid, first);
  if (scripts === undefined) return 'unknown';
  if (scripts.length === 0) return 'no';
  return (await Promise.all(scripts.map(hasExec))).includes(true) ? 'yes' : 'unknown';
}

/** Returns the ancestors of a process in its container, except an init. `undefined` if it is not there. */
async function scriptsAbove(pid: number, first: number): Promise<number[] | undefined> {
  if (pid === first) return [];
  const parent = await parentOf(pid);
  const above = parent === undefined ? undefined : await scriptsAbove(parent, first);
  if (parent === undefined || above === undefined) return undefined;
  const [program = ''] = await commandLineOf(parent);
  return INIT.test(basename(program)) ? above : [...above, parent];
}

/** A shell has its script, or the path of it, as the first argument after its options. */
async function hasExec(pid: number): Promise<boolean> {
  const script = (await commandLineOf(pid)).slice(1).find((word) => !word.startsWith('-')) ?? '';
  try {
    const path = join(`/proc/${pid}/root`, resolve(await readlink(`/proc/${pid}/cwd`), script));
    return (await stat(path)).isFile() && EXEC.test(await readInputText(path, MAX_SETTINGS_BYTES));
  } catch {
    return EXEC.test(script);
  }
}
