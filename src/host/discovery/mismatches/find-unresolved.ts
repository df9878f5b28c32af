import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { orTimeout } from '../../../base/time/time-limit.ts';

/** Long enough for the resolver to give up two name servers. */
const LOOKUP_TIMEOUT_MS = 15_000;

/** Returns the URLs whose names this host cannot resolve. */
export async function findUnresolved(urls: readonly string[], signal: AbortSignal): Promise<string[]> {
  const done = new AbortController();
  const late = once(orTimeout(done.signal, LOOKUP_TIMEOUT_MS, signal), 'abort').then(() => false);
  const resolved = await Promise.all(urls.map((url) => Promise.race([resolves(url), late])));
  done.abort();
  return urls.filter((_url, index) => resolved[index] !== true);
}

async function resolves(url: string): Promise<boolean> {
  try {
    const { protocol, hostname } = new URL(url);
    if (protocol.startsWith('http')) await lookup(hostname.replace(/^\[(.*)\]$/, '$1'));
    return true;
  } catch {
    return false;
  }
}
