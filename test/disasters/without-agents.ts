import { readdir, readFile } from 'node:fs/promises';
import { execa } from 'execa';
import { parse } from 'yaml';
import { walDirOf } from '../../src/etcd/data-directory/paths.ts';
import type { LabHost } from '../support/lab-cluster.ts';
import { until } from '../support/until.ts';
import { base64 } from './gateway.ts';
import type { Site } from './site.ts';

const FIRST_WAL_FILE = '0000000000000000-0000000000000000.wal';
/** etcd begins a new file of its log after 64 MB. */
const BALLAST = { count: 66, bytes: 1_000_000 };
/** The purged file has more entries than a later history of the run, as in a real cluster. */
const EARLY_ENTRIES = 400;
/** etcd purges a file only when it has a raft snapshot after it. */
const AGING_FLAGS = ['--max-wals=1', '--snapshot-count=10', '--quota-backend-bytes=100000000'];

/** Returns the program and the flags with which the agent starts etcd. */
export async function etcdCommandOf({ configFile }: LabHost): Promise<string[]> {
  const { supervisor } = parse(await readFile(configFile, 'utf8')) as { supervisor: { command: string[] } };
  return supervisor.command;
}

/** Runs the members without their agents until they serve, and then for some work. */
export async function runMembers(
  site: Site,
  flags: readonly string[],
  work?: () => Promise<void>,
): Promise<void> {
  const commands = await Promise.all(site.connected().map(etcdCommandOf));
  const members = commands.map(([program = '', ...own]) =>
    execa(program, [...own, ...flags], { reject: false, stdio: 'ignore' }),
  );
  try {
    await site.settle();
    await work?.();
  } finally {
    // A leader that stops gently waits for a successor.
    for (const member of members) member.kill(members.length > 1 ? 'SIGKILL' : 'SIGTERM');
    await Promise.all(members);
    site.client.gateway.forgetTokens();
  }
}

/** Lets a cluster run before its agents come, until etcd has purged the first file of each log. */
export async function growOld(site: Site): Promise<void> {
  const { client, lab, network } = site;
  const key = base64('/old');
  // The branch that does not run fills the log, but not the database.
  const ballast = { failure: [{ request_put: { key, value: base64('v'.repeat(BALLAST.bytes)) } }] };
  for (const host of lab.hosts) await network.open(host);
  await runMembers(site, AGING_FLAGS, async () => {
    for (let count = 0; count < EARLY_ENTRIES; count += 50)
      await Promise.all(Array.from({ length: 50 }, () => client.ask('kv/deleterange', { key })));
    for (let count = 0; count < BALLAST.count; count += 1) await client.ask('kv/txn', ballast);
    for (let count = 0; count < 30; count += 1) await client.ask('kv/put', { key });
    await client.ask('kv/deleterange', { key });
    await site.settle();
  });
  // etcd purges at its start, and then only every 30 s.
  await runMembers(site, AGING_FLAGS, async () => {
    for (const host of lab.hosts)
      await until(`${host.name} has purged its log`, async () => {
        return !(await readdir(walDirOf(host))).includes(FIRST_WAL_FILE);
      });
  });
}
