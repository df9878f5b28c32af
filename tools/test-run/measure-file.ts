import { mkdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll } from 'vitest';
import { cpuSecondsOf } from './cpu-group.ts';

// vitest runs this before each test file. A worker runs one file at a time, so a group for each
// worker tells the files apart.

declare module 'vitest' {
  interface TaskMeta {
    cpuSeconds?: number;
  }
}

const { GATE_CPU_GROUP: parent, GATE_LAB_CPU_FILE: labFile = '' } = process.env;

if (parent !== undefined) {
  const group = join(parent, `worker-${process.pid}`);
  mkdirSync(group, { recursive: true });
  writeFileSync(join(group, 'cgroup.procs'), String(process.pid));
  const before = cpuSecondsOf(group, labFile);
  // eslint-disable-next-line no-empty-pattern -- vitest requires a pattern as the first parameter.
  afterAll(({}, file) => {
    file.meta.cpuSeconds = cpuSecondsOf(group, labFile) - before;
  });
}
