import { execa } from 'execa';
import { join } from 'node:path';
import { controlEntries, debEntries } from './deb-layout.ts';
import { DEBIAN_ARCHITECTURE, type Processor } from './node-runtime-pins.ts';
import { writeEntries } from './package-entry.ts';
import type { PayloadSources } from './payload.ts';

export interface BuildFacts {
  readonly version: string;
  /** The date of all files: the time of the commit, so that builds are reproducible. */
  readonly modifiedSeconds: number;
  /** Directory for temporary trees. The caller removes it. */
  readonly scratch: string;
  readonly outputDirectory: string;
}

/**
 * Builds the .deb and returns its path. Uses xz, because dpkg of Debian 11 does not read zstd. Uses level 2,
 * because level 6 takes three times as long and saves only an eighth. The number of threads does not change the
 * output, because dpkg-deb splits the data into blocks first.
 */
export async function buildDeb(
  sources: PayloadSources,
  processor: Processor,
  facts: BuildFacts,
): Promise<string> {
  const tree = join(facts.scratch, `deb-${processor}`);
  const files = await debEntries(sources, facts);
  const control = await controlEntries(sources, processor, facts.version, files);
  await writeEntries(tree, [...files, ...control], facts.modifiedSeconds);
  const name = `etcd-lifeboat_${facts.version}_${DEBIAN_ARCHITECTURE[processor]}.deb`;
  const target = join(facts.outputDirectory, name);
  const options = ['--root-owner-group', '-Zxz', '-z2'];
  await execa('dpkg-deb', [...options, '--build', tree, target], {
    env: { SOURCE_DATE_EPOCH: String(facts.modifiedSeconds) },
  });
  return target;
}
