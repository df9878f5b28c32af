import { writeFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { retentionHandlers } from '../../../src/agent/control/retention-handlers.ts';
import { snapshotHandlers } from '../../../src/agent/control/snapshot-handlers.ts';
import type { AgentParts } from '../../../src/agent/parts/agent-parts.ts';
import type { Catalog } from '../../../src/backup/catalog/catalog.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { AuditLog } from '../../../src/host/audit/audit-log.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import { openTestCatalog } from '../../support/open-catalog.ts';
import { sampleManifest } from '../../support/sample-manifest.ts';
import { silentLog } from '../../support/silent-log.ts';

const BYTES = 4096;

function idOf(revision: number): string {
  return `20261123T143000Z-host-a-r${revision}-0a1b2${revision}`;
}

async function store(
  catalog: Catalog,
  changes: Partial<SnapshotManifest> & { revision: number },
): Promise<void> {
  const draft = await catalog.createDraft();
  await writeFile(draft.path, Buffer.alloc(BYTES));
  await draft.publish(sampleManifest({ id: idOf(changes.revision), sizeBytes: BYTES, ...changes }));
}

/** An agent that keeps the last two snapshots and has four, and the command line for it. */
async function openAgent() {
  const place = await openTestCatalog({ keep: 2 });
  const { catalog } = place;
  await store(catalog, { revision: 1 });
  await store(catalog, { revision: 2, grade: 'booted' });
  await store(catalog, { revision: 3 });
  await store(catalog, { revision: 4 });
  await store(catalog, { revision: 5 });
  const audit = await AuditLog.open({ stateDir: place.scratch, clock: systemClock, log: silentLog });
  // The handlers of these commands use no other parts of an agent.
  const config = { snapshots: {}, mesh: { peers: [] } };
  const history = { relationOf: () => 'own' };
  const parts = { audit, catalog, config, history, log: silentLog } as unknown as AgentParts;
  const agent = await startControlAgent({
    ...snapshotHandlers(parts, () => Promise.reject(new Error('not used'))),
    ...retentionHandlers(parts),
  });
  return {
    catalog,
    lifeboat: (...args: string[]) => typed(['--socket', agent.socketPath, ...args]),
    [Symbol.asyncDispose]: async () => {
      await agent[Symbol.asyncDispose]();
      await audit.close();
      await place[Symbol.asyncDispose]();
    },
  };
}

async function revisionsIn(catalog: Catalog): Promise<number[]> {
  return (await catalog.list()).map(({ revision }) => revision);
}

test('prune shows a reason for each snapshot, and removes nothing with --dry-run', async () => {
  await using agent = await openAgent();

  const dry = await agent.lifeboat('snapshot', 'prune', '--dry-run');

  expect(dry.stdout.replaceAll(/ +/g, ' ')).toMatch(
    new RegExp(
      [
        '^ID TAKEN CHECK SIZE RESULT REASON',
        '0a1b25 .* hashed 4\\.0 KiB keep\n newest verified, highest revision of its cluster, last',
        '0a1b24 .* hashed 4\\.0 KiB keep last',
        '0a1b23 .* hashed 4\\.0 KiB remove no rule keeps it',
        '0a1b22 .* booted 4\\.0 KiB keep newest booted',
        '0a1b21 .* hashed 4\\.0 KiB remove no rule keeps it',
        '',
        'would remove 2 of 5 snapshots, 8\\.0 KiB\n$',
      ].join('\n'),
    ),
  );
  expect(await revisionsIn(agent.catalog)).toEqual([5, 4, 3, 2, 1]);
});

test('prune removes what the dry run showed', async () => {
  await using agent = await openAgent();

  const { stdout } = await agent.lifeboat('snapshot', 'prune');

  expect(stdout).toContain('removed 2 of 5 snapshots');
  expect(await revisionsIn(agent.catalog)).toEqual([5, 4, 2]);
  expect((await agent.lifeboat('snapshot', 'prune')).stdout).toContain('keeps all 3 snapshots');
});

test('a pinned snapshot stays until it is unpinned', async () => {
  await using agent = await openAgent();
  await agent.lifeboat('snapshot', 'pin', idOf(1), '--reason', 'before the upgrade');

  await agent.lifeboat('snapshot', 'prune');
  const refused = await agent.lifeboat('snapshot', 'delete', '--force', idOf(1));

  expect(await revisionsIn(agent.catalog)).toEqual([5, 4, 2, 1]);
  expect((await agent.lifeboat('snapshot', 'list')).stdout).toMatch(
    new RegExp(`^${idOf(1)} .* pinned: before the upgrade$`, 'm'),
  );
  expect(refused.stderr).toContain(`error SNAPSHOT_PINNED: ${idOf(1)} is pinned: before the upgrade`);

  await agent.lifeboat('snapshot', 'unpin', idOf(1));
  await agent.lifeboat('snapshot', 'prune');

  expect(await revisionsIn(agent.catalog)).toEqual([5, 4, 2]);
  expect((await agent.lifeboat('snapshot', 'list')).stdout).not.toContain('NOTE');
});
