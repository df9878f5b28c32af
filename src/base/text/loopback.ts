import { isIP } from 'node:net';

/**
 * Returns true for 127.0.0.0/8 and `::1`. Host names do not count, because their address can
 * change.
 */
export function isLoopbackAddress(host: string): boolean {
  const bare = host.replace(/^\[(.*)\]$/, '$1');
  if (isIP(bare) === 4) return bare.startsWith('127.');
  return isIP(bare) === 6 && !bare.includes('%') && new URL(`http://[${bare}]`).hostname === '[::1]';
}

/** Also true for `localhost`. */
export function isLoopback(host: string): boolean {
  return host === 'localhost' || isLoopbackAddress(host);
}
