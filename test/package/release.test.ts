import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { describeUnset, PROJECT } from '../../packaging/project.ts';
import { documentedCommands } from '../hosts/documented-commands.ts';
import { temporaryDirectory } from '../support/temporary-directory.ts';
import { PACKAGES, VERSION } from './package-files.ts';

test('a release needs a clean tag, and has the same packages in another directory, with another umask', async () => {
  await using directory = await temporaryDirectory();
  const checkout = join(directory.path, 'checkout');
  await execa('rsync', ['-a', '--exclude=/dist', `${join(PACKAGES, '../..')}/`, checkout]);
  const env = { TMPDIR: directory.path, TZ: 'Asia/Tokyo', LC_ALL: 'C.UTF-8' };
  const shell = (script: string) => execa('bash', ['-euc', script], { cwd: checkout, env, all: true });
  const release = 'umask 077; npx tsx packaging/release.ts --key ../key';

  await expect(shell(`touch stray; ${release}`)).rejects.toThrow('needs a clean checkout');
  // The packages to compare with also have the changes that are not committed yet.
  await shell(`
    rm stray; git reset --quiet; git ls-files -z --modified | git update-index -z --assume-unchanged --stdin
    mkdir -p .git/info; echo '*' >.git/info/exclude; git update-ref -d refs/tags/v${VERSION}`);
  await expect(shell(release)).rejects.toThrow('does not have the tag');
  const { all } = await shell(`git tag v${VERSION}; ssh-keygen -q -t ed25519 -N '' -f ../key; ${release}`);
  expect(all.match(/(?<=^warning: ).*/gm) ?? []).toEqual(describeUnset(PROJECT));

  await shell(`
    echo "etcd-lifeboat $(cat ../key.pub)" >dist/release/signers; cd dist/release
    ${(await documentedCommands('install.md', 'Check a download')).flat().join('\n')}
    sha256sum --check ${PACKAGES}/SHA256SUMS`);
  const read = (name: string): Promise<string> => readFile(join(checkout, 'dist/release', name), 'utf8');
  expect((await read('SHA256SUMS')).trim().split('\n')).toHaveLength(8);
  expect(await read('NOTES.md')).toMatch(/^### /);
  const { components } = JSON.parse(await read(`etcd-lifeboat-${VERSION}.cdx.json`)) as {
    components: { name: string }[];
  };
  const names = components.map(({ name }) => name);
  expect(names).toEqual(expect.arrayContaining(['node', '@grpc/grpc-js', '@aws-sdk/client-s3']));
  expect(names).not.toContain('vitest');
});
