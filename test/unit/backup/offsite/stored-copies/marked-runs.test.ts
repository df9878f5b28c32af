import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { nameIn } from '../../../../../src/backup/offsite/store/copy-names.ts';
import {
  markTimeOf,
  withDirectories,
} from '../../../../../src/backup/offsite/stored-copies/copy-directories.ts';
import { MarkedRuns } from '../../../../../src/backup/offsite/stored-copies/marked-runs.ts';
import type { RemoteFile } from '../../../../../src/backup/stores/remote/remote-store.ts';
import { collect } from '../../../../../src/base/tasks/batches.ts';

const PAGE_FILES = 1000;
const idOf = (number: number): string => `c${String(number).padStart(6, '0')}`;

/** A store with hourly copies. The last day is live, and one copy for each month of the last year. */
function openStore(count: number, { ignoresAfter = false } = {}) {
  const isLive = (age: number): boolean => age < 24 || (age % 720 === 0 && age <= 12 * 720);
  const names = new Set(
    Array.from({ length: count }, (_, number) =>
      ['0.db', '0.json', 'manifest.json', ...(isLive(count - 1 - number) ? [] : ['expired.json'])].map(
        (file) => nameIn(idOf(number), file),
      ),
    ).flat(),
  );
  const runs = new MarkedRuns();
  const look = async () => {
    const sorted = [...names].sort();
    let pages = 0;
    function* filesAfter(after: string): Iterable<RemoteFile> {
      for (const [index, name] of sorted.filter((each) => ignoresAfter || each > after).entries()) {
        if (index % PAGE_FILES === 0) pages += 1;
        yield { name, sizeBytes: 1, storedAtMs: 1 };
      }
    }
    const scan = (_prefix: string, after = '') => Readable.from(filesAfter(after), { highWaterMark: 1 });
    const entries = await withDirectories({ scan }, (list) => collect(runs.skipIn(list)));
    const live = entries.flatMap((each) => ('id' in each && markTimeOf(each) === undefined ? each.id : []));
    const copies = entries.reduce((sum, each) => sum + ('id' in each ? 1 : each.markTimesMs.length), 0);
    return { pages, live, copies };
  };
  return { names, runs, look };
}

test(
  'with 20,000 copies, a later list needs less than half of the pages, and finds the same',
  { timeout: 60_000 },
  async () => {
    const { look } = openStore(20_000);
    const { pages, ...found } = await look();
    expect(pages).toBe(80);
    for (let round = 0; round < 3; round += 1) {
      const later = await look();
      expect(later).toMatchObject(found);
      expect(later.pages).toBeLessThan(40);
    }
  },
);

test('a pin among marked copies is found after some lists, and at once if this host knows of it', async () => {
  const { names, runs, look } = openStore(6000);
  await look();
  names.add(nameIn(idOf(5400), 'pinned.json')).add(nameIn(idOf(4000), 'pinned.json'));
  runs.forget(idOf(5400));
  expect((await look()).live).toContain(idOf(5400));
  expect((await look()).live).toContain(idOf(4000));
});

test('the next list after prune counts no removed copy', async () => {
  const { names, look } = openStore(6000);
  const { live } = await look();
  for (const name of names) if (!live.includes(name.split('/')[1] ?? '')) names.delete(name);
  expect(await look()).toMatchObject({ live, copies: live.length });
});

test('a server that ignores where a list should begin gives the same copies', async () => {
  const { look } = openStore(6000, { ignoresAfter: true });
  const { live, copies } = await look();
  expect(await look()).toMatchObject({ live, copies });
});
