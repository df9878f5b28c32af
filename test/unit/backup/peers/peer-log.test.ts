import { randomBytes } from 'node:crypto';
import { Readable } from 'node:stream';
import { buffer } from 'node:stream/consumers';
import { expect, test } from 'vitest';
import { peerLog } from '../../../../src/backup/peers/peer-log.ts';
import { serveLog } from '../../../../src/backup/peers/serve-log.ts';
import type { LogSource } from '../../../../src/backup/pieces/log-source.ts';
import type { PieceSummary } from '../../../../src/formats/log/log-piece.ts';
import { PIECE_PART_BYTES } from '../../../../src/formats/log/log-transfer.ts';
import { PEER_METHODS } from '../../../../src/formats/methods/peer-methods.ts';
import type { CallAgent } from '../../../../src/mesh/call-agent.ts';

const { signal } = new AbortController();

function summary(index: number): PieceSummary {
  return {
    name: `${index}`,
    clusterId: '00000000000000aa',
    firstIndex: index,
    lastIndex: index,
    sizeBytes: 1,
  };
}

/** The messages pass their schemas, which have the limits. */
function throughMesh(pieces: PieceSummary[], content: Buffer): LogSource {
  const chunks = [content.subarray(0, 1000), content.subarray(1000)];
  const { methods } = serveLog({
    name: 'h2',
    list: () => Promise.resolve(pieces),
    read: () => Readable.from(chunks),
  });
  const call = async (_agent: string, method: keyof typeof methods, params: never): Promise<unknown> =>
    PEER_METHODS[method].result.parse(await methods[method]('h1', params, signal));
  return peerLog(call as unknown as CallAgent, 'h2');
}

test('a long list arrives whole', async () => {
  const pieces = Array.from({ length: 2500 }, (_, index) => summary(index + 1));
  expect(await throughMesh(pieces, Buffer.alloc(0)).list({}, signal)).toEqual(pieces);
});

test.each([5, PIECE_PART_BYTES, 2 * PIECE_PART_BYTES + 1])(
  'pieces of %i bytes arrive whole, also if more are read at once than stay open',
  async (sizeBytes) => {
    const content = randomBytes(sizeBytes);
    const pieces = [1, 2, 3, 4, 5, 6].map(summary);
    const source = throughMesh(pieces, content);
    const read = await Promise.all(pieces.map((piece) => buffer(source.read(piece, signal))));
    expect(read.filter((bytes) => bytes.equals(content))).toHaveLength(pieces.length);
  },
);

test('a piece that is gone is a gap', async () => {
  const reading = buffer(throughMesh([summary(1)], Buffer.alloc(5)).read(summary(2), signal));
  await expect(reading).rejects.toMatchObject({ code: 'LOG_GAP' });
});
