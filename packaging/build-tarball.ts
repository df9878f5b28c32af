import { basename, join } from 'node:path';
import { execa } from 'execa';
import { relativeWrapperText } from '../src/host/install/install-layout.ts';
import type { BuildFacts } from './build-deb.ts';
import type { Processor } from './node-runtime-pins.ts';
import { copyEntry, textEntry, writeEntries, type PackageEntry } from './package-entry.ts';
import { documentEntries, programEntries, systemdFiles, type PayloadSources } from './payload.ts';

/**
 * Builds the .tar.gz and returns its path. The program runs from the unpacked tree, and `lifeboat install` copies
 * it to a prefix. Sorted names, one date and no owners make the build reproducible.
 */
export async function buildTarball(
  sources: PayloadSources,
  processor: Processor,
  facts: BuildFacts,
): Promise<string> {
  const name = `etcd-lifeboat-${facts.version}-linux-${processor}`;
  const tree = join(facts.scratch, `tar-${processor}`);
  await writeEntries(join(tree, name), await tarballEntries(sources), facts.modifiedSeconds);
  const target = join(facts.outputDirectory, `${name}.tar.gz`);
  const options = [
    '--sort=name',
    '--format=gnu',
    `--mtime=@${facts.modifiedSeconds}`,
    '--owner=root:0',
    '--group=root:0',
    '--mode=go-w,a+rX',
    '--use-compress-program=gzip --no-name -6',
  ];
  await execa('tar', [...options, '--create', '--file', target, '--directory', tree, name]);
  return target;
}

async function tarballEntries(sources: PayloadSources): Promise<PackageEntry[]> {
  const units = await systemdFiles(sources.root);
  return [
    textEntry('bin/lifeboat', relativeWrapperText(), 0o755),
    ...programEntries(sources),
    ...units.map((file) => copyEntry(`lib/etcd-lifeboat/systemd/${basename(file)}`, file)),
    copyEntry('share/doc/etcd-lifeboat/LICENSE', join(sources.root, 'LICENSE')),
    ...(await documentEntries(sources)),
  ];
}
