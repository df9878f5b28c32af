import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { build } from 'esbuild';

const DIRECTORY = 'src/agent/page';

/** Two years old, and the oldest releases that still get security updates. */
const BROWSERS = ['chrome120', 'firefox115', 'safari16'];

interface PageBundle {
  /** The text of each file of the web page, by its URL path. */
  readonly files: Readonly<Record<string, string>>;
  readonly sources: readonly string[];
}

/** Bundles the web page of src/agent/page/. Fails if its code needs a module of Node.js. */
export async function bundlePage(root: string): Promise<PageBundle> {
  const { outputFiles, metafile } = await build({
    absWorkingDir: root,
    entryPoints: [`${DIRECTORY}/page.ts`, `${DIRECTORY}/page.css`],
    outdir: 'out',
    outbase: DIRECTORY,
    bundle: true,
    minify: true,
    write: false,
    metafile: true,
    platform: 'browser',
    format: 'esm',
    target: BROWSERS,
    logLevel: 'warning',
  });
  const built = outputFiles.map(({ path, text }) => [path.slice(join(root, 'out').length), text] as const);
  return {
    files: {
      '/': await readFile(join(root, DIRECTORY, 'index.html'), 'utf8'),
      ...Object.fromEntries(built),
    },
    sources: Object.keys(metafile.inputs),
  };
}
