import { rm } from 'node:fs/promises';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { killProcessesNaming } from '../../test/support/lab-cluster.ts';

// Ends the agents and members of the demo and removes their directory. It is a separate process in
// its own session, so that it also does this after Ctrl-C, or if the demo was killed.

const [directory = ''] = process.argv.slice(2);
const MAX_KEEP_MS = 24 * 3_600_000;

const terminated = new AbortController();
process.on('SIGTERM', () => {
  terminated.abort();
});
const request = await requestOfDemo();
if (request === 'keep')
  await sleep(MAX_KEEP_MS, undefined, { signal: terminated.signal }).catch(() => undefined);
await killProcessesNaming(`${directory}/`);
if (request !== 'keep-files') await rm(directory, { recursive: true, force: true });

/** Returns `undefined` if the demo ended without a request. */
async function requestOfDemo(): Promise<string | undefined> {
  for await (const line of createInterface({ input: process.stdin })) return line;
  return undefined;
}
