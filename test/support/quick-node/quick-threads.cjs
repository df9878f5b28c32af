// Lets the bundled thread programs of this process start from V8's compiled code, which it keeps in
// dist/. That halves the CPU time of a start, and a test with a store starts dozens of threads.
const { createHash } = require('node:crypto');
const { syncBuiltinESMExports } = require('node:module');
const { join } = require('node:path');
const threads = require('node:worker_threads');

const DIRECTORY = join(require.resolve('../../../package.json'), '..', 'dist', 'thread-cache');
/** Smaller programs are those of single tests. */
const BUNDLE_CHARACTERS = 100_000;

/** Runs in the thread, from its source text. */
function startFromCache() {
  const fs = require('node:fs');
  const { workerData } = require('node:worker_threads');
  const { source, stem } = workerData.quickStart;
  delete workerData.quickStart;
  const file = `${stem}-${require('node:v8').cachedDataVersionTag()}`;
  const cachedData = fs.existsSync(file) ? fs.readFileSync(file) : undefined;
  const script = new (require('node:vm').Script)(source, { cachedData });
  script.runInThisContext()(require);
  if (cachedData !== undefined) return;
  try {
    const partial = `${file}.${require('node:crypto').randomUUID()}`;
    fs.mkdirSync(require('node:path').dirname(file), { recursive: true });
    fs.writeFileSync(partial, script.createCachedData(), { flush: true });
    fs.chmodSync(partial, 0o644);
    fs.renameSync(partial, file);
  } catch {
    // Without a cache, the next start is only slower.
  }
}

function withCache(code, options) {
  if (options?.eval !== true || code.length < BUNDLE_CHARACTERS) return [code, options];
  // A script from a cache cannot use `import()`. The bundles import only modules of Node.
  const source = `(function (require) {${code.replaceAll('await import("node:', 'await require("node:')}\n})`;
  const stem = join(DIRECTORY, createHash('sha1').update(source).digest('hex'));
  return [
    `(${startFromCache})()`,
    { ...options, workerData: { ...options.workerData, quickStart: { source, stem } } },
  ];
}

threads.Worker = class extends threads.Worker {
  constructor(code, options) {
    super(...withCache(code, options));
  }
};
syncBuiltinESMExports();
