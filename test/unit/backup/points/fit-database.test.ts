import { expect, test } from 'vitest';
import { requireFittingRevision } from '../../../../src/backup/points/fit-database.ts';
import { bytesField } from '../../../../src/etcd/wal/requests/encode-protobuf.ts';

const KEY = bytesField(1, Buffer.from('key'));
const [PUT, DELETE] = [bytesField(4, KEY), bytesField(5, KEY)];

/** The checkpoint has revision 100 after entry 10. The database has the next three entries. */
async function fit(revision: number, authEnabled = false): Promise<void> {
  const entries = [PUT, DELETE, undefined, PUT].map((request, place) => ({
    index: 11 + place,
    term: 2,
    request,
  }));
  async function* runs() {
    yield await Promise.resolve({ entries });
  }
  await requireFittingRevision(
    { index: 13, revision, authEnabled, alarms: [] },
    { index: 10, revision: 100 },
    runs(),
  );
}

test.for([101, 102])('a put and a deletion can lead to revision %i', async (revision) => {
  await expect(fit(revision)).resolves.toBeUndefined();
});

test.for([100, 103])('a database with revision %i has skipped or added a write', async (revision) => {
  await expect(fit(revision)).rejects.toThrow(
    `revision ${revision} after entry 13, but the log leads to 101 to 102`,
  );
});

test('with authentication, etcd can have refused a put', async () => {
  await expect(fit(100, true)).resolves.toBeUndefined();
});
