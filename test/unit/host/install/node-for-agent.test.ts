import { expect, test } from 'vitest';
import { chooseNode, runningNode, type NodeFacts } from '../../../../src/host/install/npm-package.ts';

const SYSTEM: NodeFacts = {
  path: '/usr/bin/node',
  uid: 0,
  mode: 0o755,
  libraries: ['/usr/lib/x86_64-linux-gnu/libnode.so.115', '/lib64/libc.so.6'],
};

test.each([
  ['of the system', {}, 'in-place'],
  ['in /usr/local', { path: '/usr/local/bin/node' }, 'in-place'],
  ['of nvm', { path: '/root/.nvm/versions/node/v22.1.0/bin/node' }, 'copy'],
  ['of another user', { uid: 1001 }, 'copy'],
  ['that a group can change', { mode: 0o775 }, 'copy'],
  ['that only root can run', { mode: 0o700 }, 'copy'],
])('the agent gets a Node %s', (_name, changes, choice) => {
  expect(chooseNode({ ...SYSTEM, ...changes })).toBe(choice);
});

test('a Node with its own libraries is refused, with the library and the alternatives', () => {
  const conda = { ...SYSTEM, path: '/opt/conda/bin/node', libraries: ['/opt/conda/lib/libuv.so.1'] };
  expect(() => chooseNode(conda)).toThrow(/needs \/opt\/conda\/lib\/libuv.so.1.*the tarball/);
});

test('the libraries of the running Node are found', async () => {
  expect((await runningNode()).libraries).toContainEqual(expect.stringMatching(/^\/\S+\/libc[.-]/));
});
