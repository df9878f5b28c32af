import fc from 'fast-check';
import { expect, test } from 'vitest';
import { wholeList, type Page, type PageRequest } from '../../../../../src/backup/stores/s3/whole-list.ts';

interface Server {
  readonly count: number;
  /** The size of each page, in a circle. */
  readonly cuts: readonly number[];
  readonly token: 'right' | 'none' | 'empty' | 'ignored';
  readonly marker: 'right' | 'none' | 'ignored';
  readonly saysTruncated: boolean;
  /** What the last page has in place of a token. */
  readonly lastToken: '' | undefined;
}

const anyServer: fc.Arbitrary<Server> = fc.record({
  count: fc.nat({ max: 30 }),
  cuts: fc.array(fc.integer({ min: 1, max: 12 }), { minLength: 1, maxLength: 5 }),
  token: fc.constantFrom('right', 'none', 'empty', 'ignored'),
  marker: fc.constantFrom('right', 'none', 'ignored'),
  saysTruncated: fc.boolean(),
  lastToken: fc.constantFrom('', undefined),
});

function keysOf({ count }: Server): string[] {
  return Array.from({ length: count }, (_, index) => String(100 + index));
}

function pageOf(server: Server, request: PageRequest, number: number): Page<{ key: string }> {
  const [habit, sent = ''] =
    request.version === 2 ? [server.token, request.token] : [server.marker, request.marker];
  const rest = keysOf(server).filter((key) => habit === 'ignored' || key > sent);
  const keys = rest.slice(0, server.cuts[number % server.cuts.length]);
  const isTruncated = keys.length < rest.length;
  const next = { right: keys.at(-1), ignored: `new-${number}`, none: undefined, empty: '' }[habit];
  return {
    objects: keys.map((key) => ({ key })),
    isTruncated: server.saysTruncated ? isTruncated : undefined,
    next: isTruncated ? next : server.lastToken,
  };
}

async function listed(read: (request: PageRequest, number: number) => Page<{ key: string }>) {
  const keys: string[] = [];
  let requests = 0;
  const readPage = (request: PageRequest) => Promise.resolve(read(request, requests++));
  try {
    for await (const { key } of wholeList(readPage, 's3://backups')) keys.push(key);
    return { result: keys, requests };
  } catch (error) {
    return { result: (error as { code: string }).code, requests };
  }
}

test('a list that is cut at any points is whole, or an error if no request gets the rest', async () => {
  await fc.assert(
    fc.asyncProperty(anyServer, async (server) => {
      const { result, requests } = await listed((request, number) => pageOf(server, request, number));
      const errors = server.marker === 'ignored' ? ['REMOTE_LIST_INCOMPLETE'] : [];
      expect([keysOf(server), ...errors]).toContainEqual(result);
      expect(requests).toBeLessThanOrEqual(server.count + 3);
    }),
    { numRuns: 3000 },
  );
});

test('empty pages with a token are followed, but not without end', async () => {
  const emptyUntil = (last: number) => (_request: PageRequest, number: number) =>
    number < last
      ? { objects: [], isTruncated: true, next: `token-${number}` }
      : { objects: [{ key: 'a' }], isTruncated: false, next: undefined };
  expect((await listed(emptyUntil(20))).result).toEqual(['a']);
  expect((await listed(emptyUntil(Infinity))).result).toBe('REMOTE_LIST_INCOMPLETE');
});

test('a server that begins its list again after many pages is an error', async () => {
  const { result, requests } = await listed((_request, number) => ({
    objects: Array.from({ length: 1000 }, (_, index) => ({ key: `${number % 20}/${index}` })),
    isTruncated: true,
    next: `token-${number}`,
  }));
  expect([result, requests]).toEqual(['REMOTE_LIST_INCOMPLETE', 22]);
});
