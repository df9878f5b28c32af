import { readdir, readFile, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { makeRecipients } from '../../support/age-recipients.ts';
import { variant } from '../../support/all-cases.ts';
import { accessibilityProblems, openBrowser, openWindow, whyNoBrowser } from '../../support/browser.ts';
import { startHeartbeatServer } from '../../support/heartbeat-server.ts';
import { scrape } from '../../support/scrape.ts';
import { MOUNTED } from '../../support/stores/directory-store-fixture.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, PATIENT, putKeys, save } from '../restore-scene.ts';

test('an idle cluster loses 0, and the loss grows while the store is away', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const path = join(store.path, 'copies');
  const offsite = { directory: { path }, encryptTo: [(await makeRecipients()).recipients.classic] };
  await using scene = await openHealthyScene({
    hosts: 1,
    overrides: () => ({ snapshots: { offsite, log: { everySeconds: 1 } } }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  const metric = async () => (await scrape(host.monitoringUrl)).value('etcd_lifeboat_writes_at_risk_seconds');
  const problems = async () => (await lab.ask(host, 'cluster.status', {})).problems?.map(({ id }) => id);
  await save(scene, host);
  await lab.json(host, 'snapshot', 'push');
  await putKeys(host, 1, 'only-in-the-log-');
  await expect.poll(metric, PATIENT).toBe(0);
  // The status counts a pushed copy only after the agent has listed it, which needs the store.
  await expect.poll(problems, PATIENT).toBeUndefined();
  // On etcd 3.4, this adds an entry that writes nothing.
  await fetch(`${host.clientUrl}/health`);
  expect(await lab.ask(host, 'cluster.status', {})).toMatchObject({
    atRisk: { what: 'nothing', seconds: 0 },
  });
  await using monitor = await startHeartbeatServer();
  const heartbeat = async () => (await lab.cli(host, 'heartbeat', '--url-file', monitor.urlFile)).stdout;
  await expect.poll(heartbeat, PATIENT).toContain('Called the URL.');

  await rename(path, `${path}.away`);
  await writeFile(path, '');
  await putKeys(host, 1, 'at-risk-');
  expect((await lab.ask(host, 'status', {})).atRisk?.what).toMatch(/writes|unknown/);
  await expect.poll(async () => (await metric()) ?? 0, PATIENT).toBeGreaterThan(2);
  await expect.poll(problems, PATIENT).toEqual(['log-not-offsite']);
  expect((await lab.cli(host, 'status')).stdout).toMatch(
    /at risk +the last \d+ s of writes[^]*goes back +from \S+Z to \S+Z\n/,
  );
  expect(await heartbeat()).toContain('Did not call the URL');
  expect(monitor.calls).toHaveLength(1);

  await rm(path);
  await rename(`${path}.away`, path);
  await expect.poll(metric, PATIENT).toBe(0);
  await expect.poll(problems, PATIENT).toBeUndefined();
  const { hosts } = await lab.ask(host, 'doctor', { all: false });
  expect(hosts[0]?.checks.filter(({ id }) => id === 'snapshots.log')).toMatchObject([{ status: 'ok' }]);

  if (whyNoBrowser !== undefined) return;
  await using browser = await openBrowser();
  const window = await openWindow(browser, host.monitoringUrl, { width: 390, colorScheme: 'dark' });
  await expect.poll(() => window.page.locator('#timeline .covered .time').count(), PATIENT).toBe(1);
  expect(await window.page.locator('#summary').innerText()).toContain('0 s of writes would be lost');
  expect([...window.problems, ...(await accessibilityProblems(window))]).toEqual([]);
});

variant('without the log, a cluster loses 0 while the newest copy has its revision', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const offsite = { directory: { path: join(store.path, 'copies') }, encryptTo: 'none' };
  await using scene = await openHealthyScene({ hosts: 1, overrides: () => ({ snapshots: { offsite } }) });
  const { lab } = scene;
  const host = lab.host(0);
  const lost = async () => (await lab.ask(host, 'cluster.status', {})).atRisk?.what;
  expect(await lost()).toBe('everything');
  await save(scene, host);
  await lab.json(host, 'snapshot', 'push');
  await expect.poll(lost, PATIENT).toBe('nothing');

  const copies = join(offsite.directory.path, 'snapshots');
  await rm(copies, { recursive: true });
  await lab.ask(host, 'doctor', { all: false });
  await expect.poll(() => readdir(copies), PATIENT).not.toEqual([]);
  await expect
    .poll(async () => (await lab.ask(host, 'status', {})).recovery, PATIENT)
    .toMatchObject({ passed: true });
  await putKeys(host, 1);
  expect(await lost()).toBe('writes');
});

variant('the doctor says why the log stays on the host', async () => {
  await using store = await temporaryDirectory(MOUNTED);
  const offsite = { directory: { path: join(store.path, 'copies') }, encryptTo: 'none' };
  await using scene = await openHealthyScene({
    hosts: 1,
    overrides: () => ({ snapshots: { offsite, log: { everySeconds: 1 } } }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  const check = async (): Promise<string> => {
    const { hosts } = await lab.ask(host, 'doctor', { all: false });
    const checks = hosts[0]?.checks.filter(({ id }) => id === 'snapshots.log') ?? [];
    return checks.map(({ status, found }) => `${status}: ${found}`).join('\n');
  };
  await putKeys(host, 1);
  const { etcdVersion = '' } = await save(scene, host);
  const hasPasswords = etcdVersion.startsWith('3.4.');
  await expect.poll(check, PATIENT).toMatch(hasPasswords ? /^warn: .*contains passwords/ : /^ok: /);
  const hasPieces = async () => (await readdir(store.path, { recursive: true })).includes('copies/log');
  await expect.poll(hasPieces, PATIENT).toBe(!hasPasswords);

  await lab.stopAgent(host, 'SIGTERM');
  await writeFile(
    host.configFile,
    (await readFile(host.configFile, 'utf8')).replace(/^ *secretFile:.*\n/m, ''),
  );
  await lab.startAgent(host);
  await expect.poll(check, PATIENT).toMatch(/^warn: .*only a signed log/);
});
