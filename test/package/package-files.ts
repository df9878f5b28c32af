import { execa } from 'execa';
import { existsSync } from 'node:fs';
import { mkdir, rename, stat } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { sourceRelease } from '../../packaging/source-release.mjs';
import { temporaryDirectory } from '../support/temporary-directory.ts';

export const CHECKOUT = fileURLToPath(new URL('../..', import.meta.url));
export const { version: VERSION, release: RELEASE } = sourceRelease(CHECKOUT);

/** Where `npm run package` puts them. */
export const PACKAGES = fileURLToPath(new URL('../../dist/package', import.meta.url));

/** The name of the directory that the tarball holds, and of the tarball without its ending. */
export function treeName(processor: 'x64' | 'arm64'): string {
  return `etcd-lifeboat-${VERSION}-linux-${processor}`;
}

export function tarball(processor: 'x64' | 'arm64' = 'x64', directory = PACKAGES): string {
  return join(directory, `${treeName(processor)}.tar.gz`);
}

export function deb(architecture: 'amd64' | 'arm64' = 'amd64', directory = PACKAGES): string {
  return join(directory, `etcd-lifeboat_${VERSION}_${architecture}.deb`);
}

/**
 * Returns a .deb with the same name, files and scripts, but without compression. xz is most of the
 * time of an installation. `systemd.test.ts` and `installers.test.ts` install the compressed one.
 */
export async function uncompressed(file: string): Promise<string> {
  const directory = join(PACKAGES, '..', 'package-for-tests');
  const target = join(directory, basename(file));
  if (existsSync(target) && (await stat(target)).mtimeMs > (await stat(file)).mtimeMs) return target;
  await mkdir(directory, { recursive: true });
  await using scratch = await temporaryDirectory(directory);
  const [tree, partial] = [join(scratch.path, 'tree'), join(scratch.path, 'partial.deb')];
  await execa('dpkg-deb', ['--raw-extract', file, tree]);
  await execa('dpkg-deb', ['--root-owner-group', '-Znone', '--build', tree, partial]);
  await rename(partial, target);
  return target;
}

const listings = new Map<string, Promise<string[]>>();

/** `MODE OWNER PATH`, for each file and directory of an archive. All of it has to be unpacked for that, so that is done once. */
export async function listing(file: string): Promise<string[]> {
  const known = listings.get(file) ?? listed(file);
  listings.set(file, known);
  return await known;
}

async function listed(file: string): Promise<string[]> {
  const { stdout } = file.endsWith('.deb')
    ? await execa('dpkg-deb', ['--contents', file])
    : await execa('tar', ['--list', '--verbose', '--numeric-owner', '--gzip', '--file', file]);
  return stdout.split('\n').map((line) => {
    const [mode = '', owner = '', , , , ...path] = line.split(/\s+/);
    return `${mode} ${owner} ${path.join(' ')}`;
  });
}
