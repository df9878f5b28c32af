import { rm } from 'node:fs/promises';
import { join } from 'node:path';
import { formatCount, formatDuration } from '../../src/base/text/units.ts';
import { putInTransactions } from '../../test/support/etcd/put-many.ts';
import {
  killProcessesNaming,
  startLab,
  type LabCluster,
  type LabHost,
} from '../../test/support/lab-cluster.ts';
import { until } from '../../test/support/until.ts';
import { Client, keyName } from './client.ts';
import { restoreAndConfirm } from './confirm-restore.ts';
import { countKeys, memberFacts, type MemberFacts } from './member-facts.ts';
import type { Output } from './output.ts';
import { showDetails, typeCommand } from './type-command.ts';
import { deleteAndBringBack } from './undo-deletion.ts';

const FIRST_KEYS = 5000;
/** The client writes at least this number of keys before the disks are lost. */
const MORE_KEYS = 100;
const MEMBER_TABLE = 'etcdctl endpoint status --cluster -w table';

interface Demo {
  readonly lab: LabCluster;
  readonly output: Output;
  /** Keeps its disk. */
  readonly survivor: LabHost;
  readonly lost: readonly LabHost[];
}

/**
 * Starts a cluster, and brings deleted keys back. Then destroys a majority of its members, restores it and checks the result.
 *
 * @returns The restored cluster, which is still running.
 * @throws {Error} for the first check that fails. The cluster is then still running, too.
 */
export async function runDemo(directory: string, output: Output): Promise<LabCluster> {
  const overrides = (): { snapshots: { log: object } } => ({ snapshots: { log: {} } });
  const lab = await startLab({ hosts: 3, directory, agentsOutlive: true, overrides });
  await lab.untilHealthy();
  const [survivor, ...lost] = [lab.host(0), lab.host(1), lab.host(2)];
  const demo: Demo = { lab, output, survivor, lost };
  const before = await startWithKeys(demo);
  await undoDeletion(demo);
  const keys = await loseDisks(demo);
  await showLostQuorum(demo);
  output.step(`One command restores the cluster from the data of ${survivor.name}`);
  await restoreAndConfirm(survivor, output);
  await checkCluster(demo, before, keys);
  return lab;
}

async function startWithKeys({ lab, output, survivor }: Demo): Promise<MemberFacts> {
  await putInTransactions({ endpoint: survivor.clientUrl }, FIRST_KEYS, 100);
  await lab.json(survivor, 'snapshot', 'save');
  const keys = await countKeys(lab, survivor, FIRST_KEYS);
  check(keys === FIRST_KEYS, 'all keys are written', String(keys));
  output.step(
    `${lab.hosts.length} etcd members with ${formatCount(keys)} keys, and a lifeboat agent beside each`,
  );
  await showDetails(survivor, ['lifeboat status --all', MEMBER_TABLE], output);
  return await memberFacts(lab, survivor);
}

async function undoDeletion({ lab, output, survivor }: Demo): Promise<void> {
  output.step('A mistake deletes a prefix, and the log brings it back from one second earlier');
  await deleteAndBringBack(survivor, 'key-', output);
  const keys = await countKeys(lab, survivor, FIRST_KEYS);
  check(keys === FIRST_KEYS, 'all deleted keys are back', String(keys));
  output.line(`All ${formatCount(keys)} keys are back.`);
}

/** @returns The number of keys that etcd acknowledged. */
async function loseDisks({ lab, output, survivor, lost }: Demo): Promise<number> {
  output.step(`${lost.map(({ name }) => name).join(' and ')} lose their disks while a client writes`);
  const client = new Client(survivor, FIRST_KEYS);
  await until('the client writes', () => Promise.resolve(client.acknowledgedKeys >= FIRST_KEYS + MORE_KEYS));
  await Promise.all(
    lost.map(async (host) => {
      await lab.stopAgent(host, 'SIGKILL');
      await killProcessesNaming(`${host.directory}/`);
      for (const path of [host.dataDir, join(host.directory, 'state')]) await rm(path, { recursive: true });
    }),
  );
  const keys = await client.stop();
  output.line(`etcd acknowledged ${formatCount(keys)} keys. Only ${survivor.name} still has them.`);
  return keys;
}

/** The hosts return with empty disks. Their agents do not start etcd, because it would create a new cluster. */
async function showLostQuorum({ lab, output, survivor, lost }: Demo): Promise<void> {
  await Promise.all(lost.map((host) => lab.startAgent(host)));
  output.step('etcd has no quorum and does not answer');
  const read = await typeCommand(survivor, `etcdctl get ${keyName(0)} --command-timeout 1s`, output);
  check(read.exitCode !== 0, 'etcd does not answer', read.text);
  const running = await Promise.all(lost.map((host) => lab.etcdPid(host)));
  check(
    running.every((pid) => pid === 0),
    'no etcd starts without data',
    running.join(' '),
  );
  await showDetails(survivor, ['lifeboat status --all'], output);
}

/** Compares what etcd itself reports with the state before. */
async function checkCluster(demo: Demo, before: MemberFacts, keys: number): Promise<void> {
  const { lab, output, survivor } = demo;
  const details = ['lifeboat restore status', MEMBER_TABLE, 'etcdctl endpoint hashkv --cluster'];
  await showDetails(survivor, details, output);
  const members = await Promise.all(lab.hosts.map((host) => memberFacts(lab, host)));
  const differentMembers = new Set(members.map((facts) => JSON.stringify(facts)));
  check(differentMembers.size === 1, 'all members have the same data', [...differentMembers].join(' '));
  check(members[0]?.clusterId !== before.clusterId, 'the cluster is a new one', before.clusterId);
  const found = await countKeys(lab, survivor, keys);
  check(found === keys, `all ${keys} acknowledged keys exist`, String(found));
  await lab.ctl(survivor, 'put', 'restored', 'yes');
  const { operations } = await lab.ask(survivor, 'restore.status', {});
  const downtimeMs = operations[0]?.downtimeMs;
  if (downtimeMs === undefined) throw new Error('the restore reports no downtime');
  output.success(
    `${members.length} members, ${formatCount(found)} keys, ${keys - found} lost, ${formatDuration(downtimeMs)} of downtime`,
  );
}

function check(isTrue: boolean, expected: string, found: string): void {
  if (!isTrue) throw new Error(`expected: ${expected}. Found: ${found}`);
}
