import { expect, test } from 'vitest';
import type { FileVerification } from '../../../../src/backup/catalog/verify/verifier.ts';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { problemsOf } from '../../../../src/recovery/keys/snapshot-problems.ts';

const SHA256 = 'a'.repeat(64);

const SOUND = {
  bytes: {
    sizeBytes: 4096,
    sha256: SHA256,
    hasTrailerSize: false,
    trailerFits: false,
    bodySha256: '',
    trailer: '',
  },
  keyspace: { findings: [], findingCount: 0, facts: {}, keyCount: 1, hashKv: {} },
} as unknown as FileVerification;

const MANIFEST = { grade: 'hashed', sha256: SHA256 } as const;

test('nothing speaks against a sound file, with its manifest or without one', () => {
  expect(problemsOf(SOUND, {})).toEqual([]);
  expect(problemsOf(SOUND, { manifest: MANIFEST })).toEqual([]);
});

test('a manifest that tells of another file, of a failed verification, or nothing at all speaks against it', () => {
  expect(problemsOf(SOUND, { manifest: { grade: 'failed', sha256: 'b'.repeat(64) } })).toEqual([
    `the file is damaged: it does not have the recorded SHA-256 [raw detail: SHA-256 is ${SHA256}, expected ${'b'.repeat(64)}]`,
    'an earlier verification failed',
  ]);
  expect(problemsOf(SOUND, { manifestProblem: 'it is not JSON' })).toEqual(['it is not JSON']);
});

test('findings in the structure speak against it', () => {
  const found = { kind: 'page-id', page: 7, message: 'page 7: its header contains the ID of page 8' };
  const keyspace = { findings: [found], findingCount: 1 } as unknown as FileVerification['keyspace'];
  const [problem] = problemsOf({ ...SOUND, keyspace }, { manifest: MANIFEST });
  expect(problem).toContain('page 7: its header contains the ID of page 8');
});

test('what is no database is not read, whatever was accepted', () => {
  const keyspace = new AgentError('SNAPSHOT_NOT_A_DATABASE', 'no meta page');
  expect(() => problemsOf({ ...SOUND, keyspace }, {})).toThrow(keyspace);
});
