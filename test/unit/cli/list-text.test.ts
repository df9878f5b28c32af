import { expect, test } from 'vitest';
import { auditLinesText, auditLineText } from '../../../src/cli/host/audit-text.ts';
import { operationBlock } from '../../../src/cli/restore/operation-block.ts';
import { operationText } from '../../../src/cli/restore/operation-text.ts';
import { planText } from '../../../src/cli/restore/plan-text.ts';
import { snapshotListText } from '../../../src/cli/snapshot/manage/list-text.ts';
import { offsiteListText } from '../../../src/cli/snapshot/manage/offsite-list-text.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import {
  finishedView,
  sampleManifest,
  samplePlan,
  sampleUndo,
  sampleView,
} from '../../support/control-samples.ts';

const NOW = Date.parse('2026-11-23T17:12:34Z');
const HOSTS = [1, 2, 3].map((number) => `etcd-prod-eu-${number}.example.com`);
const [HOST = ''] = HOSTS;
const DIRECTORY = '/var/lib/etcd-lifeboat/snapshots';

/** A snapshot after a restore, which raised its revision. */
function longSnapshot(random: string, changes: Partial<SnapshotManifest> = {}): SnapshotManifest {
  const revision = 1_000_005_390;
  return sampleManifest({
    id: `20261123T143000Z-${HOST}-r${revision}-${random}`,
    agent: HOST,
    revision,
    keyCount: 1_234_567,
    sizeBytes: 1_288_490_188,
    ...changes,
  });
}

function widest(lines: readonly string[]): number {
  return Math.max(...lines.map((line) => line.length));
}

test('the list of snapshots fits on a terminal with long host names', () => {
  const pin = { at: '2026-11-23T15:00:00.000Z', reason: 'before the upgrade of all members to etcd 3.6.16' };
  const path = `${DIRECTORY}/x`;
  const damaged = longSnapshot('dadada').id;
  const lines = snapshotListText(
    {
      directory: DIRECTORY,
      snapshots: [
        { ...longSnapshot('a92abb', { grade: 'booted' }), path },
        { ...longSnapshot('c01fee', { pin }), path },
        { ...longSnapshot('beef00', { receivedFrom: HOSTS[1] ?? '', pin }), path },
        { ...longSnapshot('00c0de', { kind: 'copied', method: 'offline-copy', grade: 'raw' }), path },
      ],
      damaged: [{ id: damaged, message: `${DIRECTORY}/${damaged}/snapshot.db is missing` }],
      elsewhere: [{ ...longSnapshot('facade'), holders: HOSTS.slice(1) }],
      silent: [HOST],
    },
    NOW,
    plain,
  );

  expect(lines.join('\n')).toMatchInlineSnapshot(`
    "ID      TAKEN              CHECK        REVISION       KEYS     SIZE  NOTE
    a92abb  2h 42m ago         booted  1,000,005,390  1,234,567  1.2 GiB
    c01fee  2h 42m ago         hashed  1,000,005,390  1,234,567  1.2 GiB
        pinned: before the upgrade of all members to etcd 3.6.16
    beef00  2h 42m ago         hashed  1,000,005,390  1,234,567  1.2 GiB
        copy from etcd-prod-eu-2.example.com, pinned: before the upgrade of all
        members to etcd 3.6.16
    00c0de  copied 2h 42m ago  raw     1,000,005,390  1,234,567  1.2 GiB
    damaged: dadada: snapshot.db is missing

    Newer snapshots on other hosts, which \`restore plan\` also finds:
    ID      TAKEN       CHECK        REVISION       KEYS     SIZE  HOSTS
    facade  2h 42m ago  hashed  1,000,005,390  1,234,567  1.2 GiB
        etcd-prod-eu-2.example.com, etcd-prod-eu-3.example.com

    The snapshots on these hosts are unknown: etcd-prod-eu-1.example.com"
  `);
  expect(widest(lines)).toBeLessThanOrEqual(80);
});

test('the list of off-site copies fits on a terminal with long host names', () => {
  const stored = {
    sizeBytes: 288_490_188,
    sha256: 'ab'.repeat(32),
    at: '2026-11-23T14:31:00.000Z',
    by: HOST,
    encoding: ['zstd', 'age'] as ['zstd', 'age'],
  };
  const copy = (random: string) => ({ ...longSnapshot(random), stored });
  const lines = offsiteListText(
    {
      copies: [
        { ...copy('a92abb'), recipients: ['age1new'] },
        { ...copy('c01fee'), recipients: ['age1old', 'age1new'], expiredAt: '2026-11-23T15:00:00.000Z' },
        { ...copy('beef00'), signatureProblem: 'it is not signed' },
      ],
      configuredRecipients: ['age1new', 'age1spare'],
      damaged: [{ id: longSnapshot('dadada').id, message: 'the manifest is not JSON (12 characters)' }],
    },
    NOW,
    plain,
  );

  expect(lines.join('\n')).toMatchInlineSnapshot(`
    "ID      TAKEN            REVISION     SIZE  STORED BY                   KEY
        NOTE
    a92abb  2h 42m ago  1,000,005,390  275 MiB  etcd-prod-eu-1.example.com  1
    c01fee  2h 42m ago  1,000,005,390  275 MiB  etcd-prod-eu-1.example.com  1,3
        expired
    beef00  2h 42m ago  1,000,005,390  275 MiB  unknown                     ?
    key 1: age1new
    key 2: age1spare (no copy)
    key 3: age1old (former)
    key ?: the copy is not trusted, or is from release 0.1.0
    not trusted: beef00: it is not signed
    damaged: dadada: the manifest is not JSON (12 characters)
    Remove expired copies: \`lifeboat snapshot prune --offsite\`"
  `);
  expect(widest(lines)).toBeLessThanOrEqual(80);
});

test('the tables of a restore fit on a terminal with long host names', () => {
  const { decided, measured } = samplePlan();
  const named = <T extends { readonly agent: string }>(hosts: readonly T[]): T[] =>
    hosts.map((host, index) => ({ ...host, agent: HOSTS[index] ?? '', memberName: HOSTS[index] ?? '' }));
  const restore = samplePlan({
    decided: { hosts: named(decided.hosts) },
    measured: { hosts: named(measured.hosts).map((host) => ({ ...host, revision: 1_000_005_390 })) },
  });
  const undo = sampleUndo({ hosts: named(sampleUndo().decided.hosts) });
  const running = sampleView({
    coordinator: HOST,
    hosts: HOSTS.map((agent) => ({
      agent,
      phase: 'preparing',
      reachable: true,
      step: 'fetch-snapshot',
      bytes: 120 << 20,
      totalBytes: 1300 << 20,
    })),
  });
  const { hosts } = finishedView();
  const { id, revision, sizeBytes } = longSnapshot('a92abb');
  const finished = finishedView({
    coordinator: HOST,
    hosts: named(hosts),
    snapshot: { id, revision, sizeBytes },
  });
  const tableOf = (lines: readonly string[]): string[] => {
    const start = lines.findIndex((line) => line.includes('AGENT '));
    return lines.slice(start, start + 1 + HOSTS.length);
  };

  expect(widest(tableOf(planText(restore, plain)))).toBeLessThanOrEqual(80);
  expect(widest(tableOf(planText(undo, plain)))).toBeLessThanOrEqual(80);
  expect(widest(operationBlock(running, NOW, plain))).toBeLessThanOrEqual(80);
  expect(widest(operationText(finished, NOW, { paint: plain, isVerbose: true }))).toBeLessThanOrEqual(80);
});

test('the audit log fits on a terminal, and has one line for each entry elsewhere', () => {
  const record = {
    version: 1 as const,
    seq: 1234,
    at: '2026-11-23T15:00:00.000Z',
    previous: 'ab'.repeat(32),
    sha256: 'cd'.repeat(32),
    event: {
      event: 'snapshot-deleted' as const,
      snapshot: longSnapshot('a92abb').id,
      sha256: 'ab'.repeat(32),
      sizeBytes: 1_288_490_188,
      force: true,
      requestedBy: `anna@${HOST}`,
    },
  };
  expect(auditLineText(record)).not.toContain('\n');
  expect(auditLinesText(record).join('\n')).toMatchInlineSnapshot(`
    "1234  2026-11-23 15:00:00 UTC  snapshot-deleted
        20261123T143000Z-etcd-prod-eu-1.example.com-r1000005390-a92abb, 1.2 GiB,
        by anna@etcd-prod-eu-1.example.com, with --force"
  `);
});

test('lists unreadable snapshots as damaged, also alone', () => {
  const list = {
    directory: '/snapshots',
    snapshots: [],
    damaged: [{ id: 'broken', message: 'the manifest is not JSON' }],
  };
  expect(snapshotListText(list, NOW, plain)).toEqual([
    'no snapshots in /snapshots',
    'damaged: broken: the manifest is not JSON',
  ]);
});
