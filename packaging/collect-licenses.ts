import { readdir, readFile } from 'node:fs/promises';
import { basename, dirname, join } from 'node:path';

/**
 * Returns the licenses of the npm packages that contain `inputs` (paths below `root`). For a package without a
 * license file, returns the notices at the start of its files.
 *
 * @throws when a package has neither.
 */
export async function collectLicenses(root: string, inputs: readonly string[]): Promise<string> {
  const packages = new Map<string, string[]>();
  for (const input of inputs) {
    const directory = packageOf(input);
    if (directory !== undefined) packages.set(directory, [...(packages.get(directory) ?? []), input]);
  }
  const parts: string[] = [];
  for (const [directory, files] of [...packages].toSorted(([a], [b]) => (a < b ? -1 : 1))) {
    parts.push(await licenseOf(root, directory, files));
  }
  return parts.join('\n');
}

/** Returns the npm packages that contain `inputs`, sorted by their directories. */
export async function listPackages(root: string, inputs: readonly string[]): Promise<PackageFacts[]> {
  const directories = [...new Set(inputs.flatMap((input) => packageOf(input) ?? []))].toSorted();
  return await Promise.all(directories.map((directory) => factsOf(join(root, directory))));
}

/** The directory of the npm package that a file belongs to. */
function packageOf(input: string): string | undefined {
  return /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input)?.[1];
}

export interface PackageFacts {
  readonly name: string;
  readonly version: string;
  readonly license?: string;
  readonly repository?: { readonly url?: string };
}

async function licenseOf(root: string, directory: string, inputs: readonly string[]): Promise<string> {
  const { name, version, license, repository } = await factsOf(join(root, directory));
  const text =
    (await licenseFileIn(join(root, directory))) ??
    (await licenseOfRepository(join(root, dirname(directory)), repository?.url)) ??
    (await noticesIn(inputs.map((input) => join(root, input))));
  if (text.trim() === '')
    throw new Error(`${name} ${version} has neither a license file nor notices in its files`);
  return `${name} ${version} (${license ?? 'see below'})\n${'='.repeat(72)}\n${text.trimEnd()}\n`;
}

async function factsOf(directory: string): Promise<PackageFacts> {
  return JSON.parse(await readFile(join(directory, 'package.json'), 'utf8')) as PackageFacts;
}

async function licenseFileIn(directory: string): Promise<string | undefined> {
  const file = (await readdir(directory)).toSorted().find((entry) => /^(licen[cs]e|copying)/i.test(entry));
  return file === undefined ? undefined : await readFile(join(directory, file), 'utf8');
}

/** Some packages of a repository lack the file that the others have. Returns the file of another one in the same scope. */
async function licenseOfRepository(scope: string, url: string | undefined): Promise<string | undefined> {
  if (url === undefined || !basename(scope).startsWith('@')) return undefined;
  for (const name of (await readdir(scope)).toSorted()) {
    const { repository } = await factsOf(join(scope, name));
    const text = repository?.url === url ? await licenseFileIn(join(scope, name)) : undefined;
    if (text !== undefined) return text;
  }
  return undefined;
}

/** Returns the distinct copyright comments at the start of the files. */
async function noticesIn(files: readonly string[]): Promise<string> {
  const notices = new Set<string>();
  for (const file of files) {
    const comment = headOf(await readFile(file, 'utf8'));
    if (/copyright/i.test(comment)) notices.add(comment);
  }
  return [...notices].join('\n\n');
}

/** The `//` comments before the code. */
function headOf(text: string): string {
  const lines = text.split('\n');
  const end = lines.findIndex((line) => line !== '' && !line.startsWith('//'));
  const comment = lines.slice(0, end === -1 ? lines.length : end).map((line) => line.replace(/^\/\/ ?/, ''));
  return comment.join('\n').trim();
}
