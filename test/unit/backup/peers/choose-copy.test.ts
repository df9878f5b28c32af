import fc from 'fast-check';
import { expect, test } from 'vitest';
import {
  chooseMissingCopy,
  findNewerElsewhere,
  type HostSnapshots,
} from '../../../../src/backup/peers/choose-copy.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const lineage = (): 'own' => 'own';

function taken(revision: number, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const random = ((revision * 7919) % 0xffffff).toString(16).padStart(6, '0');
  return sampleManifest({ id: `20261123T143000Z-h1-r${revision}-${random}`, revision, ...changes });
}

function hostsWith(snapshots: Readonly<Record<string, readonly SnapshotManifest[]>>): HostSnapshots[] {
  return Object.entries(snapshots).map(([agent, its]) => ({ agent, snapshots: its }));
}

function receiversOf(hosts: readonly HostSnapshots[], copies: number): string[] {
  return hosts
    .filter(({ agent }) => chooseMissingCopy(hosts, agent, { copies, lineage }) !== undefined)
    .map(({ agent }) => agent);
}

test('as many hosts as wanted fetch the newest snapshot, and then nobody does', () => {
  const numbers = fc.record({
    revisions: fc.array(fc.array(fc.integer({ min: 1, max: 9 }), { maxLength: 3 }), {
      minLength: 1,
      maxLength: 7,
    }),
    copies: fc.nat({ max: 4 }),
  });
  fc.assert(
    fc.property(numbers, ({ revisions, copies }) => {
      const newest = Math.max(...revisions.flat());
      const hosts = revisions.map((its, index) => ({
        agent: `h${index}`,
        snapshots: its.map((revision) => taken(revision)),
      }));
      const holders = revisions.filter((its) => its.includes(newest)).length;
      const receivers = receiversOf(hosts, copies);
      const wanted = holders === 0 ? 0 : Math.max(0, copies + 1 - holders);
      expect(receivers).toHaveLength(Math.min(wanted, hosts.length - holders));

      const after = hosts.map(({ agent, snapshots }) =>
        receivers.includes(agent)
          ? { agent, snapshots: [taken(newest), ...snapshots] }
          : { agent, snapshots },
      );
      expect(receiversOf(after, copies)).toEqual([]);
    }),
  );
});

test('names the hosts that have the snapshot', () => {
  const hosts = hostsWith({ h1: [taken(5)], h2: [taken(5), taken(4)], h3: [taken(4)] });

  expect(chooseMissingCopy(hosts, 'h3', { copies: 2, lineage })).toEqual({
    manifest: taken(5),
    holders: ['h1', 'h2'],
  });
});

test('a host with its own snapshot of the same data needs no copy', () => {
  const own = taken(5, { id: '20261123T143001Z-h2-r5-aaaaaa', agent: 'h2' });

  expect(receiversOf(hostsWith({ h1: [taken(5)], h2: [own], h3: [] }), 2)).toEqual(['h3']);
  expect(receiversOf(hostsWith({ h1: [taken(5)], h2: [{ ...own, revision: 4 }], h3: [] }), 2)).toEqual([
    'h2',
    'h3',
  ]);
});

test.each<[string, SnapshotManifest]>([
  ['unverified', taken(9, { grade: 'raw' })],
  ['failed', taken(9, { grade: 'failed' })],
  ['imported', taken(9, { kind: 'imported' })],
  ['from a discarded history', taken(9, { clusterId: 'discarded' })],
])('a snapshot that is %s is not copied', (_, manifest) => {
  const hosts = hostsWith({ h1: [manifest], h2: [] });
  const relation = ({ clusterId }: SnapshotManifest) => (clusterId === 'discarded' ? 'discarded' : 'own');

  expect(chooseMissingCopy(hosts, 'h2', { copies: 2, lineage: relation })).toBeUndefined();
});

test('lists what other hosts have and this host lacks, if it is newer', () => {
  const others = hostsWith({ h2: [taken(9), taken(7), taken(3)], h3: [taken(9)] });
  const newer = (stored: readonly SnapshotManifest[]): unknown =>
    findNewerElsewhere(stored, others, lineage).map(({ manifest, holders }) => [manifest.revision, holders]);

  expect(newer([])).toEqual([
    [9, ['h2', 'h3']],
    [7, ['h2']],
    [3, ['h2']],
  ]);
  expect(newer([taken(5)])).toEqual([
    [9, ['h2', 'h3']],
    [7, ['h2']],
  ]);
  expect(newer([taken(9)])).toEqual([]);
});
