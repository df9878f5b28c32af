// `node quick-start.cjs PROGRAM ARGS…` runs the built program like `node PROGRAM ARGS…`, but keeps V8's compiled code
// in a file beside it. Compiling is half of the time of a command, and the tests start thousands.
// Node 22 has NODE_COMPILE_CACHE for this. Node 20 has a cache only for scripts, so the module runs as one.
const { fstatSync, openSync, closeSync, readFileSync, renameSync, writeFileSync } = require('node:fs');
const { createRequire } = require('node:module');
const { setTimeout } = require('node:timers');
const { pathToFileURL } = require('node:url');
const v8 = require('node:v8');
const { Script } = require('node:vm');

process.argv.splice(1, 1);
const [, program, firstWord] = process.argv;
const url = pathToFileURL(program).href;
// The cache has the functions that ran, and those of an agent would slow down a command.
const cacheFile = `${program}.${firstWord === 'agent' ? 'agent' : 'command'}.cache`;

if (firstWord === 'agent') require('./quick-threads.cjs');

const descriptor = openSync(program, 'r');
// V8 takes a cache for any source of the same length.
const stamp = Buffer.from(`${process.version} ${fstatSync(descriptor).ctimeMs}\n`);
const body = readFileSync(descriptor, 'latin1')
  .replace(/^#!.*\nimport .*/, '\n')
  .replaceAll('import.meta.url', 'lifeboatUrl');
closeSync(descriptor);

const cachedData = readCache();
const source = `(async function (require, lifeboatUrl) { 'use strict';${body}\n})`;
const script = new Script(source, { filename: url, cachedData });
if (cachedData === undefined || script.cachedDataRejected) writeCacheLater();
script.runInThisContext()(createRequire(url), url);

function readCache() {
  try {
    const bytes = readFileSync(cacheFile);
    return bytes.subarray(0, stamp.length).equals(stamp) ? bytes.subarray(stamp.length) : undefined;
  } catch {
    return undefined;
  }
}

/**
 * V8 rejects a cache that was made with other flags than it starts with, and the agent changes
 * three.
 */
function writeCacheLater() {
  const setFlag = v8.setFlagsFromString;
  const changed = new Set();
  v8.setFlagsFromString = (flag) => {
    changed.add(flag);
    setFlag(flag);
  };
  const write = () => {
    for (const flag of ['--incremental-marking', '--semi-space-growth-factor=2', '--no-expose-gc'])
      setFlag(flag);
    writeCache();
    for (const flag of changed) setFlag(flag);
  };
  process.once('exit', write);
  // Most tests kill their agents.
  setTimeout(write, 10_000).unref();
}

function writeCache() {
  const partial = `${cacheFile}.${require('node:crypto').randomUUID()}`;
  try {
    writeFileSync(partial, Buffer.concat([stamp, script.createCachedData()]), { flush: true });
    renameSync(partial, cacheFile);
  } catch {
    // Without a cache, the next start is only slower.
  }
}
