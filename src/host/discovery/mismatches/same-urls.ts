import { lookup } from 'node:dns/promises';

/**
 * Replaces each URL by the configured one that leads to the same socket. A member list can have a name where the
 * configuration has an address, or the reverse.
 */
export async function withConfiguredUrls(
  configured: readonly string[],
  urls: readonly string[],
): Promise<string[]> {
  if (urls.every((url) => configured.includes(url))) return [...urls];
  const own = await Promise.all(configured.map(socketsOf));
  return await Promise.all(
    urls.map(async (url) => {
      if (configured.includes(url)) return url;
      const sockets = await socketsOf(url);
      return configured.find((_url, index) => own[index]?.some((socket) => sockets.includes(socket))) ?? url;
    }),
  );
}

/** Returns no socket for a name that does not resolve. */
async function socketsOf(url: string): Promise<string[]> {
  try {
    const { protocol, hostname, port } = new URL(url);
    const found = await lookup(hostname.replace(/^\[(.*)\]$/, '$1'), { all: true });
    return found.map(({ address }) => `${protocol} ${address} ${port}`);
  } catch {
    return [];
  }
}
