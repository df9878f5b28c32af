import { expect, test } from 'vitest';
import type { HostFacts } from '../../../../../src/formats/recovery/host-facts.ts';
import { PASSED_GATE } from '../../../../../src/formats/snapshot/gate-rehearsal.ts';
import {
  decideTestRestore,
  testRestoreWarnings,
} from '../../../../../src/recovery/restore/plan/test-restore.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const GIB = 2 ** 30;
type Seen = Pick<HostFacts, 'agent' | 'etcdPath' | 'etcdVersion' | 'found' | 'snapshotFreeBytes'>;

function host(agent: string, changes: Partial<Seen> = {}): Seen {
  return { agent, etcdPath: '/usr/bin/etcd', found: 'running', snapshotFreeBytes: 10 * GIB, ...changes };
}

function chosen(holders: readonly string[], sizeBytes = GIB) {
  return { manifest: sampleManifest({ sizeBytes }), holders };
}

test('the test restore runs on a host that has the file, and preferably one whose etcd is not running', () => {
  const hosts = [host('h1'), host('h2'), host('h3', { found: 'stopped' }), host('h4', { found: 'absent' })];
  const by = (holders: string[]) => decideTestRestore({}, hosts, chosen(holders));
  expect(by(['h2'])).toEqual({ action: 'run', agent: 'h2' });
  expect(by(['h1', 'h2', 'h4'])).toEqual({ action: 'run', agent: 'h4' });
  expect(by(['h5'])).toEqual({ action: 'run', agent: 'h3' });
  expect(decideTestRestore({}, hosts.toReversed(), chosen(['h1', 'h2']))).toEqual({
    action: 'run',
    agent: 'h1',
  });
});

test('a host without an etcd binary or without enough free space runs no test restore', () => {
  const blind = host('h1');
  delete (blind as { etcdPath?: string }).etcdPath;
  const full = host('h2', { snapshotFreeBytes: 1.5 * GIB });
  // It holds the file already, so what it has is enough.
  expect(decideTestRestore({}, [blind, full], chosen(['h1', 'h2']))).toEqual({ action: 'run', agent: 'h2' });
  const testRestore = decideTestRestore({}, [blind, full], chosen(['h1']));
  expect(testRestore).toEqual({ action: 'skip', because: 'impossible' });
  expect(testRestoreWarnings({ testRestore }, [blind, full], chosen(['h1']))).toEqual([
    'No host can run a test restore: h1 has no known etcd binary (set `etcd.binary`); h2 needs 2.2 GiB in its snapshot directory, but only 1.5 GiB are free. If etcd cannot start from this snapshot, you learn it only after the members are stopped.',
  ]);
});

function bootedBy(by: string) {
  const verifications = [{ grade: 'booted' as const, at: '2026-11-24T00:00:00.000Z', by }];
  return sampleManifest({ grade: 'booted', sizeBytes: GIB, verifications });
}

test('a test restore without the checks of the gate is repeated', () => {
  const manifest = bootedBy('test restore on etcd 3.5.21: revision, key count and HashKV match');
  expect(decideTestRestore({}, [host('h1')], { manifest, holders: ['h1'] })).toEqual({
    action: 'run',
    agent: 'h1',
  });
});

test('the test restore is skipped after an earlier one or on request, and only the request causes a warning', () => {
  const hosts = [host('h1')];
  const manifest = bootedBy(`test restore${PASSED_GATE}`);
  const booted = decideTestRestore({ testRestore: false }, hosts, { manifest, holders: ['h1'] });
  expect(booted).toEqual({ action: 'skip', because: 'booted' });
  expect(testRestoreWarnings({ testRestore: booted }, hosts, { manifest, holders: ['h1'] })).toEqual([]);
  const declined = decideTestRestore({ testRestore: false }, hosts, chosen(['h1']));
  expect(declined).toEqual({ action: 'skip', because: 'declined' });
  expect(testRestoreWarnings({ testRestore: declined }, hosts, chosen(['h1']))).toEqual([
    'No test restore runs (--no-test-restore). If etcd cannot start from this snapshot, you learn it only after the members are stopped.',
  ]);
  const warned = testRestoreWarnings({ testRestore: { action: 'run', agent: 'h1' } }, hosts, chosen(['h1']));
  expect(warned).toEqual([]);
});

test('an untested etcd runs the test restore itself, even if the snapshot has passed one', () => {
  const booted = { manifest: bootedBy(`test restore${PASSED_GATE}`), holders: ['h1'] };
  const [tested, untested] = [host('h1', { etcdVersion: '3.6.1' }), host('h2', { etcdVersion: '3.8.0' })];
  expect(decideTestRestore({}, [tested, untested], booted)).toEqual({ action: 'run', agent: 'h2' });
  const hosts = [tested, { ...untested, snapshotFreeBytes: 0 }];
  const testRestore = decideTestRestore({}, hosts, booted);
  expect(testRestoreWarnings({ testRestore }, hosts, booted)).toEqual([
    expect.stringMatching(/^No host can run a test restore: h2 needs [^;]*$/),
  ]);
});
