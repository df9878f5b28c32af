import { expect, test } from 'vitest';
import type { Generation } from '../../../../../src/formats/cluster/generation.ts';
import type { HostFacts } from '../../../../../src/formats/recovery/host-facts.ts';
import { withContradiction } from '../../../../../src/formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../../../../src/formats/snapshot/snapshot-manifest.ts';
import {
  chooseSnapshot,
  rejectedSnapshotWarnings,
} from '../../../../../src/recovery/restore/plan/choose-snapshot.ts';
import { loneClaimWarnings } from '../../../../../src/recovery/restore/plan/measurement.ts';
import type { PlanInput } from '../../../../../src/recovery/restore/plan/plan-request.ts';
import { sampleManifest } from '../../../../support/sample-manifest.ts';

const at = '2026-11-23T15:00:00.000Z';
const older = sampleManifest();
const newer = sampleManifest({
  id: '20261123T150000Z-host-a-r50-0a1b2d',
  revision: 50,
  sha256: 'cd'.repeat(32),
});

function failed(manifest: SnapshotManifest, extent: { ofContent?: true }): SnapshotManifest {
  const verification = { grade: 'failed', at, by: 'etcd did not serve it', ...extent } as const;
  return { ...manifest, grade: 'failed', verifications: [...manifest.verifications, verification] };
}

function hosts(...snapshots: SnapshotManifest[][]): HostFacts[] {
  return snapshots.map(
    (held, index) => ({ agent: `h${index + 1}`, generations: [], snapshots: held }) as unknown as HostFacts,
  );
}

const cluster = { clusterId: older.clusterId, generations: [] };

const input: PlanInput = {
  snapshot: 'latest',
  skipHashCheck: false,
  discardCurrent: false,
  allowForeign: false,
  disarmAlarms: false,
  without: [],
};

test('a snapshot whose content failed verification on one host is used from no host, and the plan warns about it', () => {
  const facts = hosts([newer, older], [failed(newer, { ofContent: true })], [newer]);
  const chosen = chooseSnapshot(input, facts, cluster);
  expect(chosen.manifest.id).toBe(older.id);
  expect(rejectedSnapshotWarnings(facts, chosen, cluster)).toEqual([
    `Snapshot ${newer.id} is newer (revision 50) but cannot be used. Its verification failed on h2: etcd did not serve it.`,
  ]);
  const named = chooseSnapshot({ ...input, snapshot: { id: newer.id } }, facts, cluster);
  expect(named.manifest.grade).toBe('failed');
});

test('if one copy is damaged, the copies on other hosts are used', () => {
  const facts = hosts([newer, older], [failed(newer, {})], [newer]);
  const chosen = chooseSnapshot(input, facts, cluster);
  expect([chosen.manifest.id, chosen.holders]).toEqual([newer.id, ['h1', 'h3']]);
  expect(rejectedSnapshotWarnings(facts, chosen, cluster)).toEqual([]);
});

test('the best verification of a snapshot holds for all copies with the same bytes', () => {
  const booted = { ...newer, grade: 'booted' } as const;
  const { manifest, holders } = chooseSnapshot(input, hosts([newer], [booted], [newer]), cluster);
  expect([manifest.grade, holders]).toEqual(['booted', ['h1', 'h2', 'h3']]);
});

const MEMBER = '0000000000000001';
const CORRUPT = [{ memberId: MEMBER, alarm: 'CORRUPT' }];

test.each([
  ['the other members contradict', withContradiction(newer, { found: 'it differs', at }), 'it differs'],
  ['is from the member that CORRUPT names', { ...newer, memberId: MEMBER, alarms: CORRUPT }, 'CORRUPT names'],
])('a snapshot that %s is used only by its ID, with a warning', (_, disputed, reason) => {
  // Another host got its copy before the dispute.
  const facts = hosts([{ ...disputed, grade: 'booted', verifications: [] }], [disputed, older]);

  const latest = chooseSnapshot(input, facts, cluster);
  const named = chooseSnapshot({ ...input, snapshot: { id: newer.id } }, facts, cluster);

  expect([latest.manifest.id, named.manifest.id]).toEqual([older.id, newer.id]);
  expect(rejectedSnapshotWarnings(facts, latest, cluster)).toEqual([
    expect.stringContaining(`--snapshot ${newer.id}`),
  ]);
  expect(rejectedSnapshotWarnings(facts, named, cluster)).toEqual([expect.stringContaining(reason)]);
  expect(() => chooseSnapshot(input, hosts([disputed]), cluster)).toThrow(
    `lifeboat restore plan --snapshot ${newer.id}`,
  );
});

test('the alarm CORRUPT of another member, or of none, says nothing against a snapshot', () => {
  const alarms = [...CORRUPT, { memberId: '0'.repeat(16), alarm: 'CORRUPT' }];
  const facts = hosts([{ ...newer, memberId: '0000000000000002', alarms }, older]);
  expect(chooseSnapshot(input, facts, cluster).manifest.id).toBe(newer.id);
});

test('a snapshot from before the alarm CORRUPT of its member is used only by its ID', () => {
  const withAlarm = (...held: SnapshotManifest[]): HostFacts[] =>
    hosts(held).map((host) => ({ ...host, data: { alarms: CORRUPT } }) as unknown as HostFacts);
  const before = { ...newer, memberId: MEMBER };

  expect(chooseSnapshot(input, withAlarm(before, older), cluster).manifest.id).toBe(older.id);
  const asked = { ...input, discardCurrent: true, without: ['h2'], reason: 'a b' };
  expect(() => chooseSnapshot(asked, withAlarm(before), cluster)).toThrow(
    `CORRUPT has named its member ${MEMBER} since. To restore it anyway, run \`lifeboat restore plan --snapshot ${before.id} --discard-current --reason 'a b' --without h2\``,
  );
  const only = chooseSnapshot({ ...input, snapshot: { id: before.id } }, withAlarm(before), cluster);
  expect(rejectedSnapshotWarnings(withAlarm(before), only, cluster)).toEqual([
    expect.stringContaining('can have wrong keys'),
  ]);
});

test('only a snapshot of the own history is called newer', () => {
  const child = '00000000000000bb';
  const made = { clusterId: child, parentClusterId: older.clusterId, restoredRevision: older.revision };
  const restored = { clusterId: child, generations: [made] as Generation[] };
  const undone = { ...cluster, generations: [{ ...made, revokedBy: 'undo' }] as unknown as Generation[] };
  const warnings = (clusterId: string | undefined, present: typeof undone): string[] => {
    const other = { ...newer, ...(clusterId === undefined ? {} : { clusterId }), revision: 1_000_000_050 };
    const facts = hosts([older, failed(other, { ofContent: true })]);
    return rejectedSnapshotWarnings(facts, chooseSnapshot(input, facts, present), present);
  };

  expect(warnings(child, restored)).toEqual([expect.stringContaining('is newer')]);
  expect(warnings(child, undone)).toEqual([]);
  expect(warnings(older.clusterId, restored)).toEqual([]);
  expect(warnings('00000000000000cc', restored)).toEqual([]);
});

test('a plan warns of a snapshot above all members, unless a second host took such a one itself', () => {
  const claimed = { ...newer, agent: 'h1' };
  const warningsAt = (revision: number, ofPeer: SnapshotManifest): string[] =>
    loneClaimWarnings(
      hosts([claimed], [ofPeer]).map((host) => ({ ...host, etcd: { revision } }) as HostFacts),
      claimed,
    );
  expect(warningsAt(49, claimed)).toEqual([expect.stringMatching(/^Only h1 vouches .* 50, .* 49\./)]);
  expect(warningsAt(50, claimed)).toEqual([]);
  expect(warningsAt(49, { ...claimed, agent: 'h2' })).toEqual([]);
});
