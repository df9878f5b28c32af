import { dirname } from 'node:path';

// Most tests of whole agents run the built program and import little. So the folders select them,
// and not the imports. Pure.

const MIRRORS = ['unit', 'integration', 'cluster'];
const SCENES = 'test/scenes/';
const NPM_TEST = ['test/unit/', 'test/docs/', 'test/contract/', SCENES];

/** The tests of a folder that are not in a folder of its name. */
const ALSO: Readonly<Record<string, readonly string[]>> = {
  'src/agent/': ['test/cluster/setup/', 'test/cluster/health/'],
  'src/backup/stores/': ['test/contract/'],
  'src/host/supervisor': ['test/contract/'],
  'src/mesh/': ['test/cluster/setup/'],
  'packaging/': ['test/package/'],
  'systemd/': ['test/package/'],
  'proto/': ['test/tools/generated-code'],
  'tools/release/': ['test/scenes/released-'],
  'tools/demo/': ['test/cluster/setup/demo'],
  'test/simulation/': ['test/unit/recovery/', 'test/unit/health/'],
  'test/kill/': ['test/cluster/recovery/kill-points'],
  'config.example.yaml': ['test/unit/host/config/'],
};

/** Returns the test files for the changed paths. */
export function selectTests(changed: readonly string[], testFiles: readonly string[]): string[] {
  const prefixes = changed.flatMap((path) => [
    ...prefixesOf(path, testFiles),
    ...Object.entries(ALSO).flatMap(([folder, tests]) => (path.startsWith(folder) ? tests : [])),
  ]);
  return testFiles.filter((path) => prefixes.some((prefix) => path.startsWith(prefix)));
}

function prefixesOf(path: string, testFiles: readonly string[]): readonly string[] {
  const [top = '', folder = ''] = path.split('/');
  if (path.endsWith('.test.ts')) return [path];
  if (top === 'docs' || path.endsWith('.md')) return ['test/docs/'];
  if (top === 'src') return [...MIRRORS.map((project) => `test/${project}/${folder}/`), SCENES];
  if (['tools', '.ci'].includes(top)) return ['test/tools/'];
  return top === 'test' ? testsAround(dirname(path), testFiles) : NPM_TEST;
}

/** A helper belongs to the nearest folder that has tests. All tests share those of test/support. */
function testsAround(folder: string, testFiles: readonly string[]): readonly string[] {
  if (folder === 'test') return NPM_TEST;
  const hasTests = testFiles.some((path) => path.startsWith(`${folder}/`));
  return hasTests ? [`${folder}/`] : testsAround(dirname(folder), testFiles);
}
