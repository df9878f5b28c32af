import { expect, test } from 'vitest';
import {
  decideRelease,
  type FoundData,
  type EtcdAtRelease,
  type ReleaseSubject,
} from '../../../../src/recovery/release/decide-release.ts';
import { OPERATION } from '../../../support/control-samples.ts';

const path = '/data/member';
const identity = { clusterId: 'a1', memberId: 'b2' };
const restore: ReleaseSubject = { operation: OPERATION, kind: 'restore', phase: 'stuck', found: 'ran' };
const intact: FoundData = {
  path,
  identity,
  isComplete: true,
  isSetAside: false,
  isInstalled: false,
  left: [],
};
const stopped: EtcdAtRelease = { isRunning: false, fencedBy: undefined, keepStopped: false };

function decide(
  subject: Partial<ReleaseSubject>,
  data: Partial<FoundData> = {},
  etcd: Partial<EtcdAtRelease> = {},
) {
  return decideRelease({ ...restore, ...subject }, { ...intact, ...data }, { ...stopped, ...etcd });
}

test('etcd starts on the data from before the operation, if this data is in place', () => {
  expect(decide({})).toEqual({
    operation: OPERATION,
    kind: 'restore',
    phase: 'stuck',
    left: [],
    etcd: 'starts',
    data: { path, holds: 'before', ...identity },
  });
});

test.each<[string, Partial<ReleaseSubject>, Partial<FoundData>]>([
  ['the old data is set aside', {}, { isSetAside: true }],
  ['a host without data got new data', { found: 'had no data' }, { isInstalled: true }],
  ['a rejoin created the data', { kind: 'rejoin', found: 'had no data' }, {}],
])('the data in place is new, if %s', (_, subject, data) => {
  expect(decide(subject, data).data.holds).toBe('new');
});

test.each<[string, Partial<ReleaseSubject>, Partial<FoundData>, Partial<EtcdAtRelease>]>([
  ['has no complete data', {}, { isComplete: false }, {}],
  ['the log that belongs to /data/member cannot be read', {}, { identity: undefined }, {}],
  ['restore X superseded this member', {}, {}, { fencedBy: 'X' }],
  ['--keep-stopped', {}, {}, { keepStopped: true }],
  ['was stopped before the operation', { found: 'stopped' }, {}, {}],
])('etcd stays stopped, because it %s', (reason, subject, data, etcd) => {
  const release = decide(subject, data, etcd);
  expect(release.etcd).toBe('stays stopped');
  expect(release.stoppedBecause).toContain(reason);
});

test('a repeated release starts an etcd that was stopped before the operation', () => {
  expect(decide({ found: 'stopped', isRepeated: true }).etcd).toBe('starts');
});

test('a running etcd keeps running, and an unknown earlier state does not prevent the start', () => {
  expect(decide({}, {}, { isRunning: true }).etcd).toBe('keeps running');
  expect(decide({ found: undefined }).etcd).toBe('starts');
});
