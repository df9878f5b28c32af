import { expect, test } from 'vitest';
import type { NextStartFacts } from '../../../../../src/formats/recovery/messages.ts';
import { limitsOf, smallestLimits } from '../../../../../src/host/discovery/mismatches/next-settings.ts';
import { refuseFailingStarts, startWarnings } from '../../../../../src/recovery/restore/plan/next-starts.ts';
import { samplePlan } from '../../../../support/control-samples.ts';

const MIB = 2 ** 20;
const sample = samplePlan().decided;
const decided = { ...sample, snapshot: { ...sample.snapshot, sizeBytes: 100 * MIB, hasTrailer: true } };
const good: NextStartFacts = {
  limits: { quotaBytes: 2048 * MIB },
  unresolvedUrls: [],
  credentialProblems: [],
};

function starts(h2: Partial<NextStartFacts>, isOutdated = false) {
  return new Map([
    ['h1', good],
    ['h2', { ...good, ...h2 }],
    ['h3', isOutdated ? undefined : good],
  ]);
}

test.each<[Partial<NextStartFacts>, RegExp]>([
  [{}, /^$/],
  [{ limits: { quotaBytes: 100 * MIB } }, /quota of etcd on h2 is 100.*will serve reads but refuse writes/],
  [{ limits: { quotaBytes: 105 * MIB } }, /quota of etcd on h2 is 105.*can soon refuse writes/],
  [{ limits: {} }, /quota of etcd on h2 is unknown/],
  [{ unresolvedUrls: decided.hosts[0]?.peerUrls ?? [], mayUseOtherResolver: true }, /h2 cannot resolve/],
  [{ downgradeTo: '3.5.0' }, /downgrade to etcd 3.5.0/],
])('a plan with %j is accepted, and warns %s', (h2, warning) => {
  refuseFailingStarts(decided, starts(h2));
  expect(startWarnings(decided, starts(h2)).join()).toMatch(warning);
});

test.each<[string, Partial<NextStartFacts>, boolean]>([
  ['GUARD_PEERS_UNREACHABLE', { unresolvedUrls: decided.hosts[0]?.peerUrls ?? [] }, false],
  ['GUARD_CREDENTIALS', { credentialProblems: ['expired'] }, false],
  ['GUARD_SETTINGS', { limits: { maxRequestBytes: 10 } }, false],
  ['PEER_OUTDATED', { limits: { quotaBytes: MIB } }, true],
  ['PEER_OUTDATED', { downgradeTo: '3.5.0' }, true],
])('%s refuses a plan with %j', (code, h2, isOutdated) => {
  expect(() => {
    refuseFailingStarts(decided, starts(h2, isOutdated));
  }).toThrow(expect.objectContaining({ code }));
});

test('an older agent takes part, and the plan says what it cannot check', () => {
  refuseFailingStarts(decided, starts({}, true));
  expect(startWarnings(decided, starts({}, true))).toEqual([
    expect.stringContaining('agent of h3 is too old'),
  ]);
});

test('limits are read as etcd reads them, and the smallest of each counts', () => {
  const environment = { ETCD_QUOTA_BACKEND_BYTES: '7', ETCD_MAX_TXN_OPS: '9' };
  const of = (flag: string, configFile?: unknown) =>
    limitsOf({ argv: ['etcd', flag], environment, workingDirectory: '/', configFile });
  expect(of('--name=a')).toMatchObject({ quotaBytes: 7, maxTxnOps: 9 });
  expect(of('--quota-backend-bytes=0').quotaBytes).toBe(2048 * MIB);
  expect(of('--quota-backend-bytes=-1').quotaBytes).toBe(Number.MAX_SAFE_INTEGER);
  const inFile = of('--config-file=/etc/etcd.yaml', { 'quota-backend-bytes': 8 });
  expect(inFile).toMatchObject({ quotaBytes: 8, maxTxnOps: 128 });
  expect(smallestLimits([{ quotaBytes: 2, maxTxnOps: 5 }, { quotaBytes: 1 }, {}])).toEqual({
    quotaBytes: 1,
    maxTxnOps: 5,
  });
});
