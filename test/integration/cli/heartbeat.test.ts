import { writeFile } from 'node:fs/promises';
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { callUrl } from '../../../src/backup/stores/s3/call-url.ts';
import { systemClock, type Clock } from '../../../src/base/time/clock.ts';
import type { RecoveryVerdict } from '../../../src/formats/log/log-status.ts';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import { summarizeCluster } from '../../../src/health/advice/summarize-cluster.ts';
import { variant } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { typed, type Finished } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import { sampleStatus } from '../../support/control-samples.ts';
import { SECRET_PATH, startHeartbeatServer } from '../../support/heartbeat-server.ts';
import { startHttpProxy } from '../../support/stores/http-proxy.ts';
import { startS3Front } from '../../support/stores/s3-front.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { bundleRemoteThread } from '../../support/thread-programs.ts';

const NOW = '2026-12-28T12:00:00.000Z';
const PASSED = { passed: true, checkedAt: NOW };
const remoteProgram = await bundleRemoteThread();
/** Skips the wait before the second attempt. */
const clock: Clock = { ...systemClock, sleep: (ms, signal) => systemClock.sleep(ms > 5000 ? ms : 0, signal) };

beforeEach(() => {
  for (const name of ['HTTP_PROXY', 'HTTPS_PROXY', 'NO_PROXY'])
    vi.stubEnv(name, '').stubEnv(name.toLowerCase(), '');
});
afterEach(() => {
  vi.unstubAllEnvs();
});

function secondHas(recovery: RecoveryVerdict | undefined): Pick<ClusterStatus, 'hosts'> {
  return {
    hosts: [PASSED, recovery].map((each, index) => ({
      agent: `h${index + 1}`,
      member: 'follower',
      recovery: each,
    })),
  };
}

async function heartbeat(
  file: string,
  changes: Partial<ClusterStatus> = {},
  ...args: string[]
): Promise<Finished> {
  const empty = summarizeCluster(
    { hosts: [], silent: [], openUrls: [], declaredDead: [] },
    [],
    Date.parse(NOW),
  );
  const status = sampleStatus();
  const peers = status.peers.slice(0, 1);
  await using agent = await startControlAgent({
    'cluster.status': () => Promise.resolve({ ...empty, doubt: undefined, ...secondHas(PASSED), ...changes }),
    status: () => Promise.resolve({ ...status, peers }),
  });
  const surroundings = { controlSocket: agent.socketPath, remoteProgram, clock };
  const finished = await typed(['heartbeat', '--url-file', file, ...args], surroundings);
  expect(finished.stdout + finished.stderr).not.toContain('s3cret');
  return finished;
}

test.for<[string, Partial<ClusterStatus>]>([
  [
    'h2: There is no off-site copy',
    secondHas({ ...PASSED, passed: false, why: 'There is no off-site copy' }),
  ],
  ['h2: The release of the agent has no recovery check', secondHas(undefined)],
  ['h2: The recovery check has not passed', secondHas({ passed: true })],
  ['h2: The last recovery check was 16', secondHas({ passed: true, checkedAt: '2026-12-28T11:44:00.000Z' })],
  ['is in the future', secondHas({ passed: true, checkedAt: '2026-12-28T12:16:00.000Z' })],
  ['h2: The agent does not answer', { silent: [{ agent: 'h2', message: 'no link' }] }],
  ['h2: The agent does not', { hosts: secondHas(PASSED).hosts.slice(0, 1) }],
  ['The copies are unknown.', { doubt: 'The copies are unknown.' }],
])('there is no call, and the command says "%s"', async ([reason, changes]) => {
  await using server = await startHeartbeatServer();
  const { exitCode, stdout } = await heartbeat(server.urlFile, changes);
  expect(stdout).toContain(reason);
  expect([exitCode, server.calls]).toEqual([1, []]);
});

test.for(['utf8', 'utf16le'] as const)(
  'a file in %s can have a mark, comments and quotes',
  async (encoding) => {
    await using server = await startHeartbeatServer();
    await writeFile(server.urlFile, `\uFEFF# prod\r\r\n "${server.url}"\u00A0# ours\r\n\r\n`, encoding);
    expect(await heartbeat(server.urlFile)).toMatchObject({ exitCode: 0 });
    expect(server.calls).toEqual([SECRET_PATH]);
  },
);

test('wrong input is refused, and not shown', async () => {
  await using server = await startHeartbeatServer();
  const { url, urlFile } = server;
  for (const text of ['', 's3cret', 'http://[s3cret', `URL=${url}`, `${url}\n${url}`]) {
    await writeFile(urlFile, text);
    expect((await heartbeat(urlFile)).stderr).toContain(text === '' ? 'is empty' : 'is invalid');
  }
  expect(await heartbeat(url)).toMatchObject({ exitCode: 2 });
  expect(await heartbeat(urlFile, {}, url)).toMatchObject({ exitCode: 2 });
  expect(await heartbeat(urlFile, {}, `--url=${url}`)).toMatchObject({ exitCode: 2 });
  expect((await heartbeat(`${urlFile}.missing`)).stderr).toContain('FILE_UNREADABLE');
  expect(server.calls).toEqual([]);
});

test('a failed call is repeated once, and a redirect is no success', async () => {
  await using server = await startHeartbeatServer([503, 204, 404, 302]);
  expect(await heartbeat(server.urlFile)).toMatchObject({ exitCode: 0 });
  const { exitCode, stdout } = await heartbeat(server.urlFile, {}, '-o', 'json');
  expect(JSON.parse(stdout)).toEqual({
    passed: true,
    called: false,
    reasons: [expect.stringContaining('302')],
  });
  expect([exitCode, server.calls.length]).toEqual([1, 4]);
});

test('a call ends if the server does not answer', async () => {
  await using server = await startHeartbeatServer([0]);
  expect(await callUrl({ url: server.url, timeoutMs: 200 })).toBe('no answer within 0.2 s');
});

test('the call goes through a proxy, with both logins', async () => {
  await using server = await startHeartbeatServer();
  await using proxy = await startHttpProxy(server.port, 'me:s3cret');
  await writeFile(server.urlFile, server.url.replace('//', '//user:s3cret%40@'));
  vi.stubEnv('HTTP_PROXY', proxy.url.replace('//', '//other:s3cret@'));
  expect((await heartbeat(server.urlFile)).stdout).toContain('the proxy answers with status 407');
  vi.stubEnv('HTTP_PROXY', proxy.url.replace('//', '//me:s3cret@'));
  expect(await heartbeat(server.urlFile)).toMatchObject({ exitCode: 0 });
  expect(server.calls).toEqual([`${SECRET_PATH} Basic ${btoa('user:s3cret@')}`]);
});

variant('a server with an unknown CA does not get the URL', async () => {
  await using server = await startHeartbeatServer();
  await using pki = await temporaryDirectory();
  const { certs } = await makeCertificates(pki.path, ['monitor']);
  await using front = await startS3Front(server.port, {}, certs['monitor']);
  await writeFile(server.urlFile, front.endpoint + SECRET_PATH);
  expect((await heartbeat(server.urlFile)).stdout).toContain('the CA of the server is unknown');
  expect(server.calls).toEqual([]);
});
