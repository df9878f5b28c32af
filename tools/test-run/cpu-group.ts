import { randomUUID } from 'node:crypto';
import { existsSync, mkdirSync, readdirSync, readFileSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';

// A control group counts the CPU time of all its processes, also of killed and orphaned ones. A lab
// of hosts has a group of its own, and adds its time to a file when it ends (test/hosts/lab.sh).

const TREES = ['/sys/fs/cgroup/unified', '/sys/fs/cgroup'];

/** Returns the path of a new group, or `undefined` without root or without cgroup v2. */
export function createCpuGroup(): string | undefined {
  const tree = TREES.find((path) => existsSync(join(path, 'cgroup.controllers')));
  if (tree === undefined) return undefined;
  const group = join(tree, `lifeboat-gate-${randomUUID()}`);
  try {
    mkdirSync(group);
    return group;
  } catch {
    return undefined;
  }
}

/** Returns the words that run a command in a group. */
export function inCpuGroup(group: string): string[] {
  return ['sh', '-c', 'echo $$ >"$0/cgroup.procs" && exec "$@"', group];
}

export function cpuSecondsOf(group: string, labFile: string): number {
  const texts = [join(group, 'cpu.stat'), labFile]
    .filter(existsSync)
    .map((path) => readFileSync(path, 'utf8'));
  return [...texts.join('\n').matchAll(/^usage_usec (\d+)$/gm)].reduce(
    (sum, [, us]) => sum + Number(us) / 1e6,
    0,
  );
}

export function removeCpuGroup(group: string): void {
  for (const entry of readdirSync(group, { withFileTypes: true }))
    if (entry.isDirectory()) removeCpuGroup(join(group, entry.name));
  try {
    rmdirSync(group);
  } catch {
    // The group still has a process. It costs nothing, and ends with the next reboot.
  }
}
