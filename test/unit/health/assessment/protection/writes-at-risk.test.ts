import { expect, test } from 'vitest';
import type { AtRisk } from '../../../../../src/formats/log/log-status.ts';
import {
  describeRisk,
  writesAtRisk,
  type RiskFacts,
} from '../../../../../src/health/assessment/protection/writes-at-risk.ts';

const NOW_MS = Date.parse('2026-12-26T17:00:00Z');
const ago = (seconds: number): number => NOW_MS - seconds * 1000;
const member = { clusterId: 'a', revision: 50, index: 100, hasQuorum: true };
const copy = { clusterId: 'a', revision: 40, consistentIndex: 80 };
const sameKeys = { ...copy, revision: 50 };
const log = (index: number): RiskFacts['log'] => ({ clusterId: 'a', index });

test.each<[string, Partial<RiskFacts>, number | string]>([
  ['without a store, everything is lost', { hasStore: false, copy: sameKeys }, 'everything'],
  ['an idle cluster loses 0 with a copy of its revision', { copy: sameKeys }, 0],
  ['an idle cluster loses 0 with the log', { log: log(100) }, 0],
  ['the age of the copy bounds the loss', {}, 1800],
  ['the first write after idle hours is seconds old', { completeAtMs: [ago(9000), ago(12)] }, 12],
  ['a lost write is never 0', { log: log(99), completeAtMs: [NOW_MS] }, 1],
  ['the log shows a lost user, which has no revision', { copy: sameKeys, log: log(99) }, 1800],
  ['a copy after the end of the log counts', { copy: sameKeys, log: log(70) }, 0],
  ['a copy of another cluster proves nothing', { copy: { ...sameKeys, clusterId: 'b' } }, 1800],
  ['the log of another cluster proves nothing', { log: { clusterId: 'b', index: 500 } }, 1800],
  [
    'a wiped member with the old ID cannot tell',
    { member: { ...member, revision: 1, index: 4 }, log: log(100) },
    'unknown',
  ],
  [
    'a member without quorum cannot prove 0',
    { member: { ...member, hasQuorum: false }, log: log(100) },
    'unknown',
  ],
  ['a member without quorum knows its own writes', { member: { ...member, hasQuorum: false } }, 1800],
  ['a silent member cannot tell', { member: undefined, log: log(100) }, 'unknown'],
  ['a store that was not read is unknown', { copy: undefined, completeAtMs: [undefined] }, 'unknown'],
  ['a time in the future hides nothing', { completeAtMs: [ago(-3600), ago(700)] }, 700],
])('%s', (_name, facts, expected) => {
  const { what, seconds } = writesAtRisk(
    { hasStore: true, member, copy, completeAtMs: [ago(1800)], ...facts },
    NOW_MS,
  );
  expect(seconds ?? what).toBe(expected);
});

test('the loss grows while nothing reaches the store', () => {
  const facts = { hasStore: true, member, copy, log: log(99), completeAtMs: [ago(5)] };
  expect([0, 60_000].map((ms) => writesAtRisk(facts, NOW_MS + ms).seconds)).toEqual([5, 65]);
});

const writes = (seconds: number): { atRisk: AtRisk } => ({ atRisk: { what: 'writes', seconds } });
const unknown = { atRisk: { what: 'unknown' } } as const;
const olderAgent = { offsiteDataAt: new Date(ago(59 * 60)).toISOString() };

test.each([
  [[writes(1800), writes(7), unknown, olderAgent], 'writes', 'the last 7 s of writes would be lost'],
  [[writes(3), { atRisk: { what: 'nothing', seconds: 0 } }], 'nothing', '0 s of writes would be lost'],
  [[unknown, olderAgent], 'unknown', 'the loss is unknown. Off-site snapshot: 59 min ago'],
  [[{ atRisk: { what: 'everything' } }], 'everything', 'all data would be lost: no off-site copy is known'],
] as const)('the host that knows most speaks for the cluster, in one line: %#', (hosts, what, text) => {
  const { atRisk, offsite } = describeRisk(hosts, NOW_MS);
  expect([atRisk.what, offsite]).toEqual([what, `If all disks failed now, ${text}.`]);
  expect(offsite.length).toBeLessThan(81);
});
