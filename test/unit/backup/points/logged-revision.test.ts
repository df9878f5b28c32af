import { Readable } from 'node:stream';
import { expect, test } from 'vitest';
import { encodeBlock } from '../../../../src/backup/pieces/log-block.ts';
import type { LogSource } from '../../../../src/backup/pieces/log-source.ts';
import { encodeHeader } from '../../../../src/backup/pieces/piece-file.ts';
import { readLoggedRevision } from '../../../../src/backup/points/logged-revision.ts';
import { CLUSTER_ID, sampleEntry } from '../../../support/log/sample-pieces.ts';

const CHAIN = { clusterId: CLUSTER_ID, origin: 'a'.repeat(64) };
const note = { checkpoints: [{ index: 20, revision: 17 }] };
const bytes = [
  encodeHeader({ version: 1, agent: 'h1', ...CHAIN }),
  encodeBlock([sampleEntry(20)], { previousDigest: undefined, note }).bytes,
];
const piece = (name: string, index: number) => ({
  ...CHAIN,
  name,
  firstIndex: index,
  lastIndex: index,
  revisionAtMost: index,
  sizeBytes: 1,
});
const source: LogSource = {
  name: 'h1',
  list: () => Promise.resolve([piece('good', 20), piece('damaged', 21)]),
  read: ({ name }) => Readable.from(name === 'good' ? bytes : [Buffer.from('x')]),
};

test.for([
  [CHAIN.origin, 17],
  ['b'.repeat(64), 5],
] as const)(
  'only readable checkpoints of the same history prove a revision',
  async ([origin, expected], { signal }) => {
    const snapshot = { clusterId: CLUSTER_ID, history: { origin }, revision: 5 };
    expect(await readLoggedRevision(source, snapshot, signal)).toBe(expected);
  },
);
