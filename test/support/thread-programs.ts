import { createRequire } from 'node:module';
import { join } from 'node:path';
import { bundleThread } from '../../packaging/bundle-agent.ts';
import { openVerifier } from '../../src/backup/catalog/verify/verifier.ts';
import type { ThreadProgram } from '../../src/base/threads/run-in-thread.ts';

createRequire(import.meta.url)('./quick-node/quick-threads.cjs');

/**
 * Returns a thread program from TypeScript source. Starts slowly, because tsx compiles it in each
 * thread.
 */
export function threadFromSource(file: URL): ThreadProgram {
  return { code: file, execArgv: ['--import', join(import.meta.dirname, 'from-source.mjs')] };
}

const ROOT = join(import.meta.dirname, '..', '..');

/** The bundled thread program, as in the packages. */
export const bundledThread: ThreadProgram = {
  code: (await bundleThread(ROOT, 'thread')).text,
  execArgv: [],
};

/** Bundles the thread program for remote stores, as the packages have it. */
export async function bundleRemoteThread(): Promise<ThreadProgram> {
  return { code: (await bundleThread(ROOT, 'remote-thread')).text, execArgv: [] };
}

export const testVerifier = openVerifier(bundledThread);
