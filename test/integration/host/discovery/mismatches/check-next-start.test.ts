import { utimes, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { settingsOf } from '../../../../../src/host/discovery/launch/etcd-settings.ts';
import { findStartProblem } from '../../../../../src/host/discovery/mismatches/check-next-start.ts';
import { etcdBinary } from '../../../../support/etcd/etcd-binaries.ts';
import { startEtcd, type RunningEtcd } from '../../../../support/etcd/etcd-process.ts';
import { temporaryDirectory } from '../../../../support/temporary-directory.ts';

const NEVER = new AbortController().signal;
let etcd: RunningEtcd;

beforeAll(async () => {
  etcd = await startEtcd();
});
afterAll(async () => {
  await etcd[Symbol.asyncDispose]();
});

/** The problem if this command starts etcd the next time. */
async function problemWith(program: string, flags: readonly string[] = []): Promise<string | undefined> {
  const { name, endpoint, peerUrl, dataDir, pid } = etcd;
  const given = {
    name,
    'data-dir': dataDir,
    'listen-client-urls': endpoint,
    'listen-peer-urls': peerUrl,
    'initial-advertise-peer-urls': peerUrl,
  };
  const argv = [program, ...Object.entries(given).map(([key, value]) => `--${key}=${value}`), ...flags];
  const launch = { argv, environment: {}, workingDirectory: '/' };
  const next = { launch, settings: settingsOf(launch), unknown: [], contained: false };
  const configured = { memberName: name, endpoint, peerUrls: [peerUrl], dataDir };
  const version = /"version":"([\d.]+)"/.exec(await etcd.ctl('endpoint', 'status', '-w', 'json'))?.[1];
  return await findStartProblem(
    configured,
    { source: 'etcd.service', etcd: next },
    { pid, version, listedPeerUrls: [peerUrl] },
    NEVER,
  );
}

test('a next start with the present program and settings has no problem', async () => {
  expect(await problemWith(etcdBinary('etcd'))).toBeUndefined();
});

test.each([
  ['another data directory', '--data-dir=/srv/etcd', /etcd\.dataDir is .*, but etcd uses \/srv\/etcd$/],
  ['another client port', '--listen-client-urls=http://127.0.0.1:1', /etcd\.endpoint is/],
  ['--force-new-cluster', '--force-new-cluster', /--force-new-cluster, which removes all other members/],
  ['a flag that this release does not have', '--removed-flag=1', /refuses its flags: .*-removed-flag/],
])('a next start with %s is found', async (_, flag, expected) => {
  expect(await problemWith(etcdBinary('etcd'), [flag])).toMatch(expected);
});

test.each(['3.3.27', '3.9.0', '2.3.8'])(
  'an installed etcd %s that cannot go on is found',
  async (version) => {
    await using scratch = await temporaryDirectory();
    const program = join(scratch.path, 'etcd');
    await writeFile(program, `#!/bin/sh\n: "$@"\necho "etcd Version: ${version}"\n`, { mode: 0o755 });
    expect(await problemWith(program)).toContain(`cannot start etcd again: ${program} is etcd ${version}`);
  },
);

test('a missing program is found', async () => {
  expect(await problemWith('/missing/etcd')).toContain('/missing/etcd');
});

test('a start script is trusted until it is changed', async () => {
  await using scratch = await temporaryDirectory();
  expect(await problemWith('/bin/sh')).toBeUndefined();
  const script = join(scratch.path, 'start');
  const change = async (): Promise<string | undefined> => {
    await writeFile(script, '#!/bin/sh\nexit 1\n', { mode: 0o755 });
    // Changed with its old time, as by a copy.
    await utimes(script, 0, 0);
    return await problemWith(script);
  };
  await expect.poll(change).toContain(`${script} was changed`);
});
