import { AgentError } from '../../../base/errors/agent-error.ts';

/** Version 2 of the request continues at a token. Version 1 continues after a key, which the client knows. */
export type PageRequest =
  | { readonly version: 2; readonly token?: string }
  | { readonly version: 1; readonly marker?: string | undefined };

export interface Page<T> {
  readonly objects: readonly T[];
  /** `undefined` if the server does not say. */
  readonly isTruncated: boolean | undefined;
  /** The token or the marker for the next page. */
  readonly next: string | undefined;
}

/** AWS sends empty pages while it passes deleted objects, but not without end. */
const MAX_EMPTY_PAGES = 1000;
/** Many pages. A server that repeats more than that repeats whole pages. */
const RECENT_KEYS = 5000;

/**
 * Returns each object of a list once. Some servers cut a list and give no token, or ignore their
 * own token. Then it continues with version 1 of the request.
 *
 * @param location - For the message of an error.
 * @throws {AgentError} `REMOTE_LIST_INCOMPLETE` if the server has more objects and does not send them.
 */
export async function* wholeList<T extends { readonly key: string }>(
  readPage: (request: PageRequest) => Promise<Page<T>>,
  location: string,
): AsyncIterable<T> {
  const keys = new SeenKeys();
  let lastKey: string | undefined;
  let emptyPages = 0;
  let request: PageRequest | undefined = { version: 2 };
  while (request !== undefined) {
    const page: Page<T> = await readPage(request);
    const objects = keys.takeNew(page.objects);
    yield* objects;
    lastKey = objects.at(-1)?.key ?? lastKey;
    const hasNew = objects.length > 0;
    emptyPages = hasNew ? 0 : emptyPages + 1;
    const next = nextRequest(request, page, { hasNew, lastKey });
    if (next === 'none works' || emptyPages > MAX_EMPTY_PAGES) {
      const problem = `the server ends its list after ${keys.count} objects, and does not send the rest`;
      throw new AgentError('REMOTE_LIST_INCOMPLETE', `${location}: ${problem}`);
    }
    request = next;
  }
}

/** Recognizes what a server sends again, without a memory of all keys. */
class SeenKeys {
  count = 0;
  readonly #pageEnds = new Set<string>();
  #recent = new Set<string>();
  #earlier = new Set<string>();

  takeNew<T extends { readonly key: string }>(objects: readonly T[]): T[] {
    // A part of a string keeps the whole response in memory.
    const end = structuredClone(objects.at(-1)?.key ?? '');
    if (this.#pageEnds.has(end) && !this.#recent.has(end)) return [];
    this.#pageEnds.add(end);
    if (this.#recent.size >= RECENT_KEYS) [this.#earlier, this.#recent] = [this.#recent, new Set()];
    const found: T[] = [];
    for (const object of objects) {
      if (this.#recent.has(object.key) || this.#earlier.has(object.key)) continue;
      this.#recent.add(object.key);
      found.push(object);
    }
    this.count += found.length;
    return found;
  }
}

interface Progress {
  /** Whether the page had an object that no earlier page had. */
  readonly hasNew: boolean;
  readonly lastKey: string | undefined;
}

/** Returns `undefined` at the end of the list. */
function nextRequest(
  request: PageRequest,
  page: Page<unknown>,
  { hasNew, lastKey }: Progress,
): PageRequest | 'none works' | undefined {
  if (page.isTruncated === false) return undefined;
  const offered = offeredRequest(request, page, hasNew);
  if (offered !== undefined) return offered;
  if (page.isTruncated === undefined && page.objects.length === 0) return undefined;
  return hasNew || request.version === 2 ? { version: 1, marker: lastKey } : 'none works';
}

/** Returns the request that the server names for the next page, unless it leads to the same page. */
function offeredRequest(
  request: PageRequest,
  { objects, next = '' }: Page<unknown>,
  hasNew: boolean,
): PageRequest | undefined {
  const sent = request.version === 2 ? request.token : request.marker;
  if (next === '' || next === sent || (objects.length > 0 && !hasNew)) return undefined;
  return request.version === 2 ? { version: 2, token: next } : { version: 1, marker: next };
}
