import { build, type OutputFile, type Plugin } from 'esbuild';
import { isBuiltin } from 'node:module';
import { gzipSync } from 'node:zlib';
import { bundlePage } from './bundle-page.ts';
import { collectLicenses } from './collect-licenses.ts';

export interface Bundle {
  /** One ES module that imports only Node.js modules, so that a running program needs no other file. */
  readonly text: string;
  /** The licenses of all bundled packages. */
  readonly licenses: string;
  /** The bundled files, as paths below the root. */
  readonly sources: readonly string[];
}

// Bundled CommonJS modules need `require`, which ES modules do not have.
const REQUIRE = `import { createRequire as lifeboatRequire } from 'node:module'; const require = lifeboatRequire(import.meta.url);`;

const COMMON = {
  bundle: true,
  write: false,
  metafile: true,
  platform: 'node',
  // As package.json says of `engines`.
  target: 'node20',
  legalComments: 'none',
  logLevel: 'warning',
} as const;

/**
 * Loads the modules of Node at their first use. With `import` in the single file, each command would load all that the
 * agent needs, and Node 24 would load its HTTP client for `fetch` with `node:http`.
 */
const NODE_MODULES_AT_USE: Plugin = {
  name: 'node-modules-at-use',
  setup: (bundle) => {
    bundle.onResolve({ filter: /^[a-z:_/0-9]+$/ }, ({ path, kind }) =>
      kind === 'import-statement' && isBuiltin(path) ? { path, namespace: 'node' } : undefined,
    );
    bundle.onLoad({ filter: /^/, namespace: 'node' }, ({ path }) => ({
      contents: `module.exports = require(${JSON.stringify(path)})`,
    }));
  },
};

/**
 * Bundles the program, its thread programs and its web page into one file. Keeps names and lines for readable stack traces.
 * With one file, `lifeboat --version` takes 223 ms instead of 325 ms, and the idle agent 94 MiB instead of 111 MiB.
 */
export async function bundleAgent(root: string, release: string): Promise<Bundle> {
  const thread = await bundleThread(root, 'thread');
  const remoteThread = await bundleThread(root, 'remote-thread');
  const page = await bundlePage(root);
  const { outputFiles, metafile } = await build({
    ...COMMON,
    absWorkingDir: root,
    entryPoints: ['src/main.ts'],
    outfile: 'lifeboat.mjs',
    format: 'esm',
    banner: { js: REQUIRE },
    plugins: [NODE_MODULES_AT_USE],
    define: {
      LIFEBOAT_RELEASE: JSON.stringify(release),
      LIFEBOAT_THREAD: packed(thread.text),
      LIFEBOAT_REMOTE_THREAD: packed(remoteThread.text),
      LIFEBOAT_PAGE: packed(JSON.stringify(page.files)),
    },
  });
  // Node is named by whoever starts it.
  const text = asAscii(onlyText(outputFiles).replace(/^#!.*\n/, ''));
  const sources = [Object.keys(metafile.inputs), thread.sources, remoteThread.sources, page.sources].flat();
  return { text, sources, licenses: await collectLicenses(root, [...new Set(sources)]) };
}

/** Returns a thread program as a CommonJS module, because Node.js runs source text only in that format. */
export async function bundleThread(
  root: string,
  name: 'thread' | 'remote-thread',
): Promise<{ text: string; sources: readonly string[] }> {
  const { outputFiles, metafile } = await build({
    ...COMMON,
    absWorkingDir: root,
    entryPoints: [`src/${name}.ts`],
    outfile: `${name}.cjs`,
    format: 'cjs',
    // Without the unused parts of the AWS SDK, the thread starts in two thirds of the time.
    mainFields: ['module', 'main'],
  });
  return { text: asAscii(onlyText(outputFiles)), sources: Object.keys(metafile.inputs) };
}

/** Returns a literal for `thread-program.ts` and `page-files.ts`. */
function packed(text: string): string {
  return JSON.stringify(gzipSync(text).toString('base64'));
}

/** esbuild escapes other characters in code, but not in comments. With one of them, V8 needs two bytes for each character. */
function asAscii(code: string): string {
  return code.replaceAll(
    /[\u0080-\uffff]/g,
    (found) => `\\u${found.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );
}

function onlyText(files: readonly OutputFile[]): string {
  const [output] = files;
  if (output === undefined || files.length > 1) throw new Error('the bundle must be one file');
  return output.text;
}
