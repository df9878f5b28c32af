import { join } from 'node:path';
import { expect, test } from 'vitest';
import { messageOf } from '../../../../src/base/errors/agent-error.ts';
import { readWal } from '../../../../src/etcd/wal/read/read-wal.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { startMembers } from '../../../support/etcd/etcd-members.ts';
import { etcdctl, startEtcd, type RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { replayWholeLog } from '../../../support/etcd/replay-whole-log.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { writeUntilKilled } from '../../../support/etcd/write-load.ts';
import { testVerifier } from '../../../support/thread-programs.ts';
import { randomFrom, writeAtRandom } from '../../etcd/data-directory/random-writes.ts';
import { backupOf, type TestBackup } from './backup-of.ts';

const NEVER = new AbortController().signal;
const TIMEOUT_MS = 120_000;
const STOPPED = { isMemberRunning: () => Promise.resolve(false) };

/** etcd then keeps all writes in memory and in its log, and its database stays as it was at the start. */
const LATE_COMMITS = ['--backend-batch-interval', '1h', '--backend-batch-limit', '1000000'];

/** A member that was killed. */
type Killed = Pick<RunningEtcd, 'endpoint' | 'name' | 'dataDir'>;

async function copyOf(its: TestBackup): Promise<SnapshotManifest> {
  return (await its.backup.copy({ trigger: 'manual' }, NEVER)).manifest;
}

async function endOfLog({ dataDir }: Killed): Promise<object> {
  const { lastTerm, lastIndex } = await readWal(join(dataDir, 'member', 'wal'), NEVER);
  return { term: lastTerm, index: lastIndex };
}

/** Returns the revision and HashKV, the leases, users and roles of an etcd. */
async function stateOf(endpoint: string): Promise<string[]> {
  const commands = [
    ['endpoint', 'hashkv'],
    ['lease', 'list'],
    ['user', 'list'],
    ['role', 'list'],
  ];
  const [hash = '', ...others] = await Promise.all(commands.map((args) => etcdctl(endpoint, args)));
  return [hash.replace(endpoint, ''), ...others];
}

test(
  'the copy of a killed member has all writes that only its log contains',
  async () => {
    await using member = await startEtcd({ flags: LATE_COMMITS });
    for (const seed of [1, 2, 3, 4, 5]) await writeAtRandom(member.endpoint, randomFrom(seed));
    await member.ctl('alarm', 'disarm');
    const large = 'x'.repeat(1_400_000);
    await fetch(`${member.endpoint}/v3/kv/put`, {
      method: 'POST',
      body: JSON.stringify({ key: 'bGFyZ2U=', value: Buffer.from(large).toString('base64') }),
    });
    await member.ctl('put', 'last', 'write');
    const before = await stateOf(member.endpoint);
    await member.stop('SIGKILL');
    const database = join(member.dataDir, 'member', 'snap', 'db');
    const old = await testVerifier.readFactsAndMembers(database, NEVER);
    const { clusterVersion, storageVersion } = old.facts;
    await using its = await backupOf(member, STOPPED);

    const manifest = await copyOf(its);

    expect(manifest).toMatchObject({ method: 'offline-copy', walEntriesNewer: 0 });
    expect(manifest.logEnd).toMatchObject(await endOfLog(member));
    expect(manifest.note).toBeUndefined();
    expect(await its.catalog.verifiedFiles.findRecent(manifest)).toBeDefined();
    const path = its.catalog.pathOf(manifest.id);
    const { facts, membership } = await testVerifier.readFactsAndMembers(path, NEVER);
    expect(membership).toEqual(old.membership);
    expect([facts.clusterVersion, facts.storageVersion]).toEqual([clusterVersion, storageVersion]);
    await using restored = await startRestored(path, { skipHashCheck: true });
    expect(await stateOf(restored.endpoint)).toEqual(before);
    expect(await restored.ctl('get', 'last', '--print-value-only')).toBe('write');
  },
  TIMEOUT_MS,
);

test(
  'writes with authentication are applied with the rights of their users',
  async () => {
    await using member = await startEtcd({ flags: LATE_COMMITS });
    const ctl = async (user: string, ...args: string[]): Promise<string> =>
      await member.ctl(...args, '--user', `${user}:secret`).catch((error: unknown) => messageOf(error));
    for (const name of ['root', 'reader']) await member.ctl('user', 'add', `${name}:secret`);
    await member.ctl('user', 'grant-role', 'root', 'root');
    await member.ctl('auth', 'enable');
    expect(await ctl('root', 'put', 'by-root', '1')).toBe('OK');
    expect(await ctl('reader', 'put', 'by-reader', '1')).toContain('permission denied');
    const hash = await ctl('root', 'endpoint', 'hashkv');
    await member.stop('SIGKILL');
    await using its = await backupOf(member, STOPPED);
    const { id, note } = await copyOf(its);
    expect(note).toBeUndefined();
    const asRoot = { skipHashCheck: true, ctlFlags: ['--user', 'root:secret'] };
    await using restored = await startRestored(its.catalog.pathOf(id), asRoot);
    expect(await restored.ctl('get', '', '--prefix', '--keys-only')).toBe('by-root\n');
    expect((await restored.ctl('endpoint', 'hashkv')).split(',')[1]).toBe(hash.split(',')[1]);
  },
  TIMEOUT_MS,
);

test(
  'the copy with the last log of a killed cluster has every acknowledged write',
  async () => {
    await using cluster = await startMembers(3);
    const acknowledged = await writeUntilKilled(cluster.members, cluster.kill);
    const copies: { readonly term: number; readonly index: number; readonly keys: Set<string> }[] = [];
    for (const member of cluster.members) {
      await using its = await backupOf(member, STOPPED);
      const { id, logEnd, revision } = await copyOf(its);
      await using restored = await startRestored(its.catalog.pathOf(id), { skipHashCheck: true });
      await using replayed = await replayWholeLog(member.dataDir);
      const keys = await restored.ctl('get', '', '--prefix', '--keys-only');
      expect(keys).toBe(await etcdctl(replayed.endpoint, ['get', '', '--prefix', '--keys-only']));
      expect(await restored.ctl('endpoint', 'status', '-w', 'json')).toContain(`"revision":${revision},`);
      copies.push({ term: 0, index: 0, ...logEnd, keys: new Set(keys.split('\n')) });
    }
    const [last] = copies.sort((a, b) => b.term - a.term || b.index - a.index);
    expect(acknowledged.filter((key) => last?.keys.has(key) !== true)).toEqual([]);
  },
  TIMEOUT_MS,
);

test(
  'without an etcd program, the copy is as before, with a note',
  async () => {
    await using member = await startEtcd({ flags: LATE_COMMITS });
    await member.ctl('put', 'a', '1');
    await member.stop('SIGKILL');
    await using its = await backupOf(member, {
      ...STOPPED,
      applyLog: () => Promise.reject(new Error('no program for etcd found on this host')),
    });
    const manifest = await copyOf(its);
    expect(manifest.logEnd).toBeUndefined();
    expect(manifest.walEntriesNewer).toBeGreaterThan(0);
    expect(manifest.note).toMatch(/^The last \d+ entries of the log are missing: no program for etcd found/);
  },
  TIMEOUT_MS,
);

test(
  'the log of another cluster is not applied',
  async () => {
    await using member = await startEtcd({ flags: LATE_COMMITS });
    await using other = await startEtcd({ flags: LATE_COMMITS });
    for (const etcd of [member, other]) {
      await etcd.ctl('put', 'key', etcd.dataDir);
      await etcd.stop();
    }
    await using its = await backupOf(member, {
      ...STOPPED,
      settings: { walDir: join(other.dataDir, 'member', 'wal') },
    });
    const manifest = await copyOf(its);
    expect(manifest.logEnd).toBeUndefined();
    expect(manifest.note).toContain('Check etcd.walDir in the configuration');
  },
  TIMEOUT_MS,
);
