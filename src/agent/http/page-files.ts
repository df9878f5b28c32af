import { gunzipSync } from 'node:zlib';
import type { WebFile } from './monitoring-request.ts';

/** Defined by the bundler, because the built program is a single file: see packaging/bundle-page.ts. */
declare const LIFEBOAT_PAGE: string | undefined;

/**
 * Returns the files of the web page by their URL path, with `/` for the page itself. Empty if the program runs from
 * source, because browsers cannot run TypeScript.
 */
export function readPageFiles(): ReadonlyMap<string, WebFile> {
  if (typeof LIFEBOAT_PAGE !== 'string') return new Map();
  const text = gunzipSync(Buffer.from(LIFEBOAT_PAGE, 'base64')).toString('utf8');
  return new Map(
    Object.entries(JSON.parse(text) as Record<string, string>).map(([path, content]) => [
      path,
      { contentType: `${contentTypeOf(path)}; charset=utf-8`, body: Buffer.from(content) },
    ]),
  );
}

function contentTypeOf(path: string): string {
  if (path.endsWith('.js')) return 'text/javascript';
  return path.endsWith('.css') ? 'text/css' : 'text/html';
}
