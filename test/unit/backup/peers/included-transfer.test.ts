import { randomBytes } from 'node:crypto';
import { expect, test } from 'vitest';
import { fetchIncludedFiles, serveIncludedFiles } from '../../../../src/backup/peers/included-transfer.ts';
import type { PeerParams, PeerResult } from '../../../../src/formats/methods/peer-methods.ts';
import {
  sha256Of,
  type IncludedFile,
  type IncludedFiles,
} from '../../../../src/formats/snapshot/included-files.ts';
import type { CallAgent } from '../../../../src/mesh/call-agent.ts';

type Answer = PeerResult<'snapshot.files'>;

const ID = '20261123T143000Z-h1-r1-abcdef';

function fileAt(path: string, content = Buffer.from('secret')): IncludedFile {
  return {
    path,
    mode: 0o600,
    uid: 0,
    gid: 0,
    sha256: sha256Of(content),
    content: content.toString('base64'),
  };
}

function documentOf(files: IncludedFile[]): IncludedFiles {
  const snapshot = { snapshotId: ID, snapshotSha256: 'a'.repeat(64) };
  return { version: 1, ...snapshot, agent: 'h1', readAt: '2026-11-23T14:30:00Z', files, problems: [] };
}

async function fetchFrom(answer: (request: PeerParams<'snapshot.files'>) => Answer | Promise<Answer>) {
  const stored: IncludedFiles[] = [];
  const call = (async (_agent, _method, request) =>
    await answer(request as PeerParams<'snapshot.files'>)) as CallAgent;
  const addIncludedFiles = (_id: string, files: IncludedFiles): Promise<void> => {
    stored.push(files);
    return Promise.resolve();
  };
  await fetchIncludedFiles(
    { call, catalog: { addIncludedFiles } },
    { id: ID, peer: 'h1' },
    new AbortController().signal,
  );
  return stored;
}

test.each([true, false])('the largest set of files arrives only with mutual TLS: %s', async (usesTls) => {
  const largest = documentOf(['/a', '/b', '/c', '/ü'].map((path) => fileAt(path, randomBytes(512 << 10))));
  const catalog = { includedFiles: () => Promise.resolve(largest) };

  const stored = await fetchFrom((request) => serveIncludedFiles({ catalog, usesTls }, request));

  expect(stored).toEqual(usesTls ? [largest] : []);
});

test.each<readonly [string, IncludedFile[]]>([
  ...['etc/a', '/etc/../a', '/etc/./a', '/etc//a', '/etc/', '/', '/a\0', '/a\u001b'].map(
    (path): [string, IncludedFile[]] => [`the path ${JSON.stringify(path)}`, [fileAt(path)]],
  ),
  ['a repeated path', [fileAt('/a'), fileAt('/a')]],
  ['a setuid mode', [{ ...fileAt('/a'), mode: 0o4755 }]],
  ['a wrong SHA-256', [{ ...fileAt('/a'), sha256: '0'.repeat(64) }]],
  ['too many files', Array.from({ length: 257 }, (_, index) => fileAt(`/${index}`))],
  ['too many bytes', Array.from({ length: 5 }, (_, index) => fileAt(`/${index}`, Buffer.alloc(500 << 10)))],
])('files with %s are refused, and the error has no content', async (_what, files) => {
  const content = Buffer.from(JSON.stringify(documentOf(files))).toString('base64');

  await expect(fetchFrom(() => ({ part: { content, isLast: true } }))).rejects.toMatchObject({
    code: 'FRAME_INVALID',
    message: expect.not.stringMatching(/secret|c2VjcmV0/) as string,
  });
});

test('a peer that never ends its answer is refused', async () => {
  await expect(fetchFrom(() => ({ part: { content: '', isLast: false } }))).rejects.toMatchObject({
    code: 'FRAME_INVALID',
  });
});
