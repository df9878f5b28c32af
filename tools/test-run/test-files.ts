import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { ROOT } from './run-tests.ts';

/** Returns all test files, also those that git does not know yet. The paths begin with `test/`. */
export function listTestFiles(): string[] {
  return readdirSync(join(ROOT, 'test'), { recursive: true, encoding: 'utf8' })
    .filter((path) => path.endsWith('.test.ts'))
    .map((path) => `test/${path}`)
    .toSorted();
}
