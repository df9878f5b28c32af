import { readFileSync } from 'node:fs';

/** Defined by the bundler, because the built program has no package.json. */
declare const LIFEBOAT_RELEASE: string | undefined;

/**
 * Returns the version and the commit of this program: `0.2.0+abc1234`. Only the version if it runs from source, or was built
 * without git data. It is a name for people: to find out what a peer can do, use the protocol.
 */
export function readRelease(): string {
  if (typeof LIFEBOAT_RELEASE === 'string') return LIFEBOAT_RELEASE;
  const text = readFileSync(new URL('../../package.json', import.meta.url), 'utf8');
  const { version } = JSON.parse(text) as { version: string };
  return version;
}
