import { Command } from 'commander';
import { execa } from 'execa';
import { readFile, writeFile } from 'node:fs/promises';
import { basename, join, resolve } from 'node:path';
import { messageOf } from '../src/base/errors/agent-error.ts';
import { namesIn, pathExists } from '../src/base/files/directories.ts';
import { listPackages } from './collect-licenses.ts';
import { makePackages, ROOT, writeSums } from './make-packages.ts';
import { PROCESSORS } from './node-runtime-pins.ts';
import { describeUnset, PROJECT } from './project.ts';
import { sbomOf } from './sbom.ts';
import { sourceDateSeconds } from './source-date.ts';
import { sourceRelease } from './source-release.mjs';

// `npm run release` makes all files of a release page. It publishes nothing.

interface ReleaseOptions {
  readonly out: string;
  readonly key?: string;
}

const COPIED = ['docs/config.schema.json', 'packaging/ansible/lifeboat.yml'];

const command = new Command('npm run release --')
  .option('--out <directory>', 'a new or empty directory for the files', 'dist/release')
  .option('--key <file>', 'sign SHA256SUMS with this SSH key');
try {
  await makeRelease(command.parse().opts<ReleaseOptions>());
} catch (error) {
  process.stderr.write(`${messageOf(error)}\n`);
  process.exitCode = 1;
}

async function makeRelease({ out, key }: ReleaseOptions): Promise<void> {
  const { version } = sourceRelease(ROOT);
  const outputDirectory = resolve(out);
  await requireCleanTag(`v${version}`);
  const notes = notesOf(await readFile(join(ROOT, 'CHANGELOG.md'), 'utf8'), version);
  if ((await namesIn(outputDirectory)).length > 0)
    throw new Error(`${outputDirectory} is not empty. Remove it, or use --out`);
  if (key !== undefined && !(await pathExists(key))) throw new Error(`--key ${key}: no such file`);

  const { files, bundle } = await makePackages({ outputDirectory, processors: PROCESSORS });
  const add = async (name: string, content: string | Buffer): Promise<void> => {
    files.push(join(outputDirectory, name));
    await writeFile(join(outputDirectory, name), content);
  };
  const sbom = sbomOf(
    { version, modifiedSeconds: await sourceDateSeconds(ROOT) },
    await listPackages(ROOT, bundle.sources),
  );
  await add(`etcd-lifeboat-${version}.cdx.json`, `${JSON.stringify(sbom, undefined, 2)}\n`);
  await add('NOTES.md', notes);
  for (const path of COPIED) await add(basename(path), await readFile(join(ROOT, path)));
  await writeSums(outputDirectory, files);
  if (key !== undefined)
    await execa('ssh-keygen', ['-Y', 'sign', '-f', key, '-n', 'file', join(outputDirectory, 'SHA256SUMS')], {
      stdio: 'inherit',
    });
  const unsigned = key === undefined ? ['SHA256SUMS is not signed: give --key FILE'] : [];
  for (const text of [...unsigned, ...describeUnset(PROJECT)]) process.stderr.write(`warning: ${text}\n`);
}

async function requireCleanTag(tag: string): Promise<void> {
  const git = async (...words: string[]): Promise<string[]> =>
    (await execa('git', words, { cwd: ROOT, lines: true })).stdout;
  const changes = await git('status', '--porcelain', '--untracked-files=normal');
  if (changes.length > 0)
    throw new Error(`a release needs a clean checkout. Commit or remove these:\n${changes.join('\n')}`);
  if (!(await git('tag', '--points-at', 'HEAD')).includes(tag))
    throw new Error(
      `this commit does not have the tag ${tag}. Check that tag out, or run \`git tag ${tag}\``,
    );
}

/** A release page keeps each line break, and has no base for a relative link. */
function notesOf(changelog: string, version: string): string {
  const section = changelog.split(/^## /m).find((part) => part.split(/[,\n]/)[0] === version);
  if (section === undefined) throw new Error(`CHANGELOG.md has no section "## ${version}"`);
  const text = section
    .replace(/.*/, '')
    .trim()
    .replaceAll(/(?<=\S)\n *(?![ \n]|[-#|]|\d+\. )/g, ' ');
  return `${text.replaceAll(/\[([^\]]+)\]\((?!https?:)([^)]+)\)/g, '$1 (`$2`)')}\n`;
}
