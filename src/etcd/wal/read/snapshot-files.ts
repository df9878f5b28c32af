import { open, type FileHandle } from 'node:fs/promises';
import { join } from 'node:path';
import { bytesIn, fieldAt, numberIn, parseProtobuf, type Span } from '../../../base/encodings/protobuf.ts';
import { namesIn } from '../../../base/files/directories.ts';
import { parseConfState, type Configuration } from '../records/record-data.ts';

/** The name of a raft snapshot: its term and its index (etcd: server/etcdserver/api/snap/snapshotter.go). */
const SNAPSHOT_FILE = /^[0-9a-f]{16}-([0-9a-f]{16})\.snap$/;
/** Enough for the fields before the data, and for the metadata after it, with up to 300 members. */
const PART_BYTES = 4096;

/**
 * Returns the members in the newest readable raft snapshot, or `undefined` without one. etcd writes these files up to
 * 3.7. A file is incomplete after a crash. Then the one before counts, as for etcd.
 *
 * @param directory - `member/snap` of the data directory.
 */
export async function readNewestConfiguration(directory: string): Promise<Configuration | undefined> {
  const names = (await namesIn(directory)).filter((name) => SNAPSHOT_FILE.test(name)).sort();
  for (const name of names.reverse()) {
    const found = await readConfiguration(join(directory, name)).catch(() => undefined);
    if (found !== undefined) return found;
  }
  return undefined;
}

/** Reads only the beginning and the end of the file, because the data between them can be large. */
async function readConfiguration(path: string): Promise<Configuration | undefined> {
  const handle = await open(path, 'r');
  try {
    const { size } = await handle.stat();
    // etcd: server/etcdserver/api/snap/snappb/snap.proto. The data is the last field.
    const fields = parseProtobuf(await read(handle, { start: 0, end: size }), size);
    const snapshot = fields && bytesIn(fields, 2);
    if (snapshot === undefined) return undefined;
    // etcd: raft/raftpb/raft.proto, Snapshot. The metadata follows the data.
    const data = fieldAt(await read(handle, snapshot), 0);
    const start = data?.number === 1 ? snapshot.start + data.value.end : snapshot.start;
    const rest = await read(handle, { start, end: snapshot.end });
    const metadata = bytesIn(parseProtobuf(rest) ?? new Map(), 2);
    return metadata && parseMetadata(rest.subarray(metadata.start, metadata.end));
  } finally {
    await handle.close();
  }
}

async function read(handle: FileHandle, { start, end }: Span): Promise<Buffer> {
  const bytes = Buffer.alloc(Math.min(PART_BYTES, Math.max(0, end - start)));
  const { bytesRead } = await handle.read(bytes, 0, bytes.length, start);
  return bytes.subarray(0, bytesRead);
}

/** etcd: raft/raftpb/raft.proto, SnapshotMetadata. */
function parseMetadata(bytes: Buffer): Configuration | undefined {
  const message = parseProtobuf(bytes);
  const index = message && numberIn(message, 2);
  const span = message && bytesIn(message, 1);
  const members = span && parseConfState(bytes.subarray(span.start, span.end));
  if (index === undefined || index === 0 || members === undefined || members.length === 0) return undefined;
  return { index, members };
}
