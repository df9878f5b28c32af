import { bytesIn, numberIn, parseProtobuf, type Message } from '../../base/encodings/protobuf.ts';
import { requestTypeOf } from '../../etcd/wal/requests/write-kind.ts';
import type { LogEntry } from './log-block.ts';

// The numbers are the fields of InternalRaftRequest (etcd: api/etcdserverpb/raft_internal.proto).

/** The requests that are no writes: a range, a lease checkpoint, and reads of auth data. */
const WITHOUT_CHANGE: readonly number[] = [3, 11, 1013, 1102, 1106, 1107, 1202];
const ALARM = 10;
/** The field `action` of AlarmRequest. Action 0 only lists the alarms, as health checks do. */
const ALARM_ACTION = 1;
/** The requests that can have a password: to add a user, and to change a password. */
const WITH_PASSWORD: readonly number[] = [1100, 1103];
/** The field with the clear password. From 3.5 on, the member empties it, and sends a hash. */
const PASSWORD = 2;

/** Whether a restore without this entry can lose something. */
export function isWrite({ request }: LogEntry): boolean {
  if (request === undefined) return false;
  const type = requestTypeOf({ bytes: request, sizeBytes: request.length }) ?? 0;
  if (type !== ALARM) return !WITHOUT_CHANGE.includes(type);
  const alarm = partOf(request, type);
  return alarm === undefined || numberIn(alarm, ALARM_ACTION) !== 0;
}

/** Whether the entry has a password as clear text. */
export function hasPassword({ request }: LogEntry): boolean {
  if (request === undefined) return false;
  const type = requestTypeOf({ bytes: request, sizeBytes: request.length }) ?? 0;
  if (!WITH_PASSWORD.includes(type)) return false;
  const user = partOf(request, type);
  const password = user && bytesIn(user, PASSWORD);
  return password === undefined || password.end > password.start;
}

function partOf(request: Buffer, field: number): Message | undefined {
  const message = parseProtobuf(request);
  const span = message && bytesIn(message, field);
  return span && parseProtobuf(request.subarray(span.start, span.end));
}

/** Whether a replay of these entries can change anything. Reads them only up to the first write. */
export async function hasWrite(
  runs: AsyncIterable<{ readonly entries: readonly LogEntry[] }>,
): Promise<boolean> {
  for await (const { entries } of runs) if (entries.some(isWrite)) return true;
  return false;
}
