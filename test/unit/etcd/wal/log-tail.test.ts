import { expect, test } from 'vitest';
import { LogTail, type TailStart } from '../../../../src/etcd/wal/log-tail.ts';
import { followWal } from '../../../../src/etcd/wal/read-wal.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { bytesField, LogImage, varintField } from './log-image.ts';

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
  const log = new LogImage().entry(1, 1, PUT).snapshot(9, 2).entry(10, 2, PUT);
  expect((await tailOf(log)).missingIndex).toBe(2);
  expect((await tailOf(log, { appliedIndex: 9 })).missingIndex).toBeUndefined();
});
