import { expect, test } from 'vitest';
import { LogTail, type TailStart } from '../../../../../src/etcd/wal/read/log-tail.ts';
import { PutKeys } from '../../../../../src/etcd/wal/read/put-keys.ts';
import { readLogBeginning } from '../../../../../src/etcd/wal/read/read-beginning.ts';
import { followWal, readWal } from '../../../../../src/etcd/wal/read/read-wal.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';
import { bytesField, LogImage, varintField } from '../log-image.ts';

const NEVER = new AbortController().signal;
const REQUEST_ID = varintField(1, 7n);
const KEY = bytesField(1, Buffer.from('key'));

function request(field: number, ...fields: Buffer[]): Buffer {
  return Buffer.concat([REQUEST_ID, bytesField(field, Buffer.concat(fields))]);
}

const PUT = request(4, KEY, bytesField(2, Buffer.from('value')));
const PUT_WITH_LEASE = request(4, KEY, bytesField(2, Buffer.from('value')), varintField(3, 5n));
const DELETION = request(5, KEY);
const COMPACTION = request(7, varintField(1, 5n));
const ALARM = request(10, varintField(1, 1n));
const V2_REQUEST = Buffer.concat([REQUEST_ID, bytesField(2, Buffer.from('QGET'))]);

async function tailOf(log: LogImage, start: Partial<TailStart> = {}): Promise<LogTail> {
  await using directory = await temporaryDirectory();
  const open = () => new LogTail({ appliedIndex: 0, acceptsPuts: true, configuration: undefined, ...start });
  const wal = await log.write(directory.path);
  return (await followWal(wal, { afterIndex: start.appliedIndex ?? 0, open }, NEVER)).follower;
}

test('each entry after the applied index counts by its effect on the revision', async () => {
  const log = new LogImage();
  const payloads = [PUT, PUT, PUT_WITH_LEASE, DELETION, COMPACTION, V2_REQUEST, Buffer.alloc(0)];
  for (const [position, payload] of payloads.entries()) log.entry(position + 1, 1, payload);
  expect((await tailOf(log)).writes).toEqual({ puts: 2, maybe: 2 });
  expect((await tailOf(log, { appliedIndex: 2 })).writes).toEqual({ puts: 0, maybe: 2 });
  expect((await tailOf(log, { acceptsPuts: false })).writes).toEqual({ puts: 0, maybe: 4 });
});

test('a repeated index replaces the entry and all after it', async () => {
  const log = new LogImage().entry(1, 1, PUT).entry(2, 1, PUT).entry(3, 1, PUT).entry(4, 1, DELETION);
  log.state(1, 1).entry(2, 2, DELETION);
  expect((await tailOf(log)).writes).toEqual({ puts: 1, maybe: 1 });
});

test('puts after an alarm are only possible, because etcd can refuse them', async () => {
  const log = new LogImage().entry(1, 1, PUT).entry(2, 1, ALARM).entry(3, 1, PUT);
  expect((await tailOf(log)).writes).toEqual({ puts: 1, maybe: 1 });
});

test('entries that only a received snapshot contains are missing', async () => {
  const log = new LogImage().entry(1, 1, PUT).state(1, 1).snapshot(9, 2).entry(10, 2, PUT);
  expect((await tailOf(log)).missingIndex).toBe(2);
  expect((await tailOf(log, { appliedIndex: 9 })).missingIndex).toBeUndefined();
});

/** A leader without followers wrote 2 to 5. The next leader replaced them by entry 2. */
function replacedLog(ghost = PUT): LogImage {
  const log = new LogImage().entry(1, 1, PUT).state(1, 1);
  for (const index of [2, 3, 4, 5]) log.entry(index, 1, ghost);
  return log.entry(2, 2, PUT);
}

test('replaced entries are no writes, also if the database has the entry that replaced them', async () => {
  expect((await tailOf(replacedLog(), { appliedIndex: 2 })).writes).toEqual({ puts: 0, maybe: 0 });
});

test('a replaced alarm refuses no put, and a replaced change of a user is none', async () => {
  expect((await tailOf(replacedLog(ALARM))).writes).toEqual({ puts: 2, maybe: 0 });
  // The tag of field 1100 has two bytes.
  const USER_ADD = Buffer.concat([REQUEST_ID, Buffer.of(0xe2, 0x44, KEY.length), KEY]);
  expect((await tailOf(replacedLog(USER_ADD))).authIndex).toBeUndefined();
  expect((await tailOf(replacedLog().entry(3, 2, USER_ADD))).authIndex).toBe(3);
});

test('the snapshot of a later leader replaces a longer log', async () => {
  const log = new LogImage().entry(1, 1, PUT).state(1, 1);
  for (const index of [2, 3, 4, 5]) log.entry(index, 1, PUT);
  log.snapshot(3, 2);
  expect((await tailOf(log, { appliedIndex: 3 })).writes).toEqual({ puts: 0, maybe: 0 });
  await using directory = await temporaryDirectory();
  expect(await readWal(await log.write(directory.path), NEVER)).toMatchObject({ lastIndex: 3, lastTerm: 2 });
});

test.each([
  [0, 0, 2],
  [0, 1, 1],
  [0, 2, 0],
  [2, 0, 0],
])(
  'after index %i and %i more writes, replaced entries leave %i keys',
  async (appliedIndex, skippedWrites, keys) => {
    await using directory = await temporaryDirectory();
    const open = () => new PutKeys({ appliedIndex, acceptsPuts: true, skippedWrites });
    const wal = await replacedLog(DELETION).write(directory.path);
    const { follower } = await followWal(wal, { afterIndex: appliedIndex, open }, NEVER);
    expect([follower.keys.length, follower.isComplete]).toEqual([keys, true]);
  },
);

test('the origin of a log is its first committed request', async () => {
  const originOf = async (log: LogImage) => {
    await using directory = await temporaryDirectory();
    return (await readLogBeginning(await log.write(directory.path), NEVER)).origin;
  };
  const origin = await originOf(new LogImage().entry(1, 1, PUT).state(1, 1).entry(2, 1, ALARM));
  expect(origin).toHaveLength(64);
  expect(await originOf(new LogImage().entry(1, 1, ALARM).entry(1, 2, PUT).state(2, 1))).toBe(origin);
  expect(await originOf(new LogImage().entry(1, 1, ALARM).state(1, 1))).not.toBe(origin);
  expect(await originOf(new LogImage().entry(1, 1, PUT))).toBeUndefined();
  expect(await originOf(new LogImage().snapshot(9, 2).entry(10, 2, PUT).state(2, 10))).toBeUndefined();
});
