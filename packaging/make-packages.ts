import { createHash } from 'node:crypto';
import { mkdir, mkdtemp, readFile, rm, stat, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { formatBytes } from '../src/base/text/units.ts';
import { buildDeb, type BuildFacts } from './build-deb.ts';
import { buildTarball } from './build-tarball.ts';
import { bundleAgent, type Bundle } from './bundle-agent.ts';
import { commandLineEntries } from './command-line-files.ts';
import { fetchNodeRuntime } from './fetch-node-runtime.ts';
import type { Processor } from './node-runtime-pins.ts';
import type { PackageOptions } from './options.ts';
import { sourceDateSeconds } from './source-date.ts';
import { sourceRelease } from './source-release.mjs';

export const ROOT = dirname(import.meta.dirname);

/** Builds the .deb and the tarball for each processor. */
export async function makePackages({
  outputDirectory,
  processors,
}: PackageOptions): Promise<{ readonly files: string[]; readonly bundle: Bundle }> {
  const { version, release } = sourceRelease(ROOT);
  const scratch = await mkdtemp(join(tmpdir(), 'etcd-lifeboat-package-'));
  try {
    const facts = { version, modifiedSeconds: await sourceDateSeconds(ROOT), scratch, outputDirectory };
    await mkdir(outputDirectory, { recursive: true });
    const bundle = await bundleAgent(ROOT, release);
    // In parallel, because xz takes most of the time and uses one thread.
    const made = await Promise.all(processors.map((processor) => makeBoth(bundle, processor, facts)));
    return { files: made.flat(), bundle };
  } finally {
    await rm(scratch, { recursive: true, force: true });
  }
}

async function makeBoth(bundle: Bundle, processor: Processor, facts: BuildFacts): Promise<string[]> {
  const node = await fetchNodeRuntime(processor, facts.scratch);
  const commandLine = commandLineEntries(facts.version, facts.modifiedSeconds);
  const sources = { root: ROOT, commandLine, bundle, node };
  return [await buildTarball(sources, processor, facts), await buildDeb(sources, processor, facts)];
}

export async function writeSums(directory: string, files: readonly string[]): Promise<void> {
  const lines: string[] = [];
  for (const file of files.toSorted()) {
    const sha256 = createHash('sha256')
      .update(await readFile(file))
      .digest('hex');
    lines.push(`${sha256}  ${basename(file)}\n`);
    process.stdout.write(`${file}  ${formatBytes((await stat(file)).size)}\n`);
  }
  await writeFile(join(directory, 'SHA256SUMS'), lines.join(''));
}
