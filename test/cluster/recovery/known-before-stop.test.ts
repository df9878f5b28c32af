import { copyFile, readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { variant } from '../../support/all-cases.ts';
import { makeCertificates } from '../../support/certificates.ts';
import { startEtcd } from '../../support/etcd/etcd-process.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { openHealthyScene, plan, putKeys, refused, run, save, type Scene } from '../restore-scene.ts';

async function raiseAlarm({ lab }: Scene, host: LabHost, alarm: string): Promise<void> {
  const memberID = /"MemberID" : (\d+)/.exec(await lab.ctl(host, 'endpoint', 'status', '-w', 'fields'))?.[1];
  const body = JSON.stringify({ action: 'ACTIVATE', memberID, alarm });
  expect((await fetch(`${host.clientUrl}/v3/maintenance/alarm`, { method: 'POST', body })).ok).toBe(true);
}

variant('a restore clears the alarm CORRUPT, and no undo returns to it', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const h1 = scene.lab.host(0);
  await putKeys(h1, 10);
  await raiseAlarm(scene, h1, 'NOSPACE');
  await raiseAlarm(scene, h1, 'CORRUPT');
  const { id } = await save(scene, h1);

  const made = await plan(scene, h1, '--discard-current', '--snapshot', id);
  expect(made.measured.warnings.join()).toContain('contains the alarm CORRUPT');
  expect((await run(scene, h1, made)).exitCode).toBe(0);
  expect(await scene.lab.ctl(h1, 'put', 'a', 'b')).toBe('OK');

  const undo = await refused(scene, h1, 'restore', 'plan', '--undo', made.decided.operation);
  expect(undo).toMatchObject({ exitCode: 3, code: 'UNDO_REFUSED' });
  const advice = /`lifeboat restore plan (.*)`/.exec(undo.message)?.[1] ?? '';
  const words = (advice.match(/'[^']*'|\S+/g) ?? []).map((word) => word.replaceAll("'", ''));
  expect((await run(scene, h1, await plan(scene, h1, ...words))).exitCode).toBe(0);
});

test('the plan names a quota that the snapshot exceeds, and the restore finishes with the alarm', async () => {
  await using large = await startEtcd();
  const put = JSON.stringify({ key: btoa('big'), value: Buffer.alloc(1_200_000).toString('base64') });
  await (await fetch(`${large.endpoint}/v3/kv/put`, { method: 'POST', body: put })).arrayBuffer();
  await using scene = await openHealthyScene({ hosts: 1, etcdFlags: ['--quota-backend-bytes', '1048576'] });
  const h1 = scene.lab.host(0);
  const file = join(scene.directory, 'large.db');
  await large.ctl('snapshot', 'save', file);

  const made = await plan(
    scene,
    h1,
    '--file',
    file,
    '--discard-current',
    '--allow-foreign',
    '--disarm-alarms',
  );
  expect(made.measured.warnings[0]).toMatch(
    /quota of etcd on h1 is 1(\.0)? MiB.*will serve reads but refuse writes/,
  );
  const ended = await scene.lab.cli(h1, 'restore', 'run', '--confirm', made.hash);
  expect(ended.exitCode).toBe(0);
  expect(ended.stdout).toMatch(/the cluster refuses writes.*alarm disarm.*Next:/s);
  expect(ended.stdout).not.toContain('restore clean');
  expect(await scene.lab.ctl(h1, 'alarm', 'list')).toContain('NOSPACE');
  expect(await scene.lab.ctl(h1, 'get', 'big', '--keys-only')).toContain('big');
  expect(await scene.lab.agentLog(h1)).toContain('"quotaBytes":1048576');
});

test('no etcd is stopped that would refuse the certificate of the agent', async () => {
  await using ours = await temporaryDirectory();
  await using theirs = await temporaryDirectory();
  const { caFile, certs } = await makeCertificates(ours.path, ['etcd', 'agent']);
  const foreign = (await makeCertificates(theirs.path, ['agent'])).certs['agent'];
  const [server, agent] = [certs['etcd'], certs['agent']];
  if (server === undefined || agent === undefined || foreign === undefined)
    throw new Error('no certificates');
  await using scene = await openHealthyScene({
    hosts: 1,
    clientTls: { caFile, ...server },
    overrides: () => ({ etcd: { tls: { caFile, ...agent } } }),
  });
  const h1 = scene.lab.host(0);
  await save(scene, h1);
  const good = [await readFile(agent.certFile), await readFile(agent.keyFile)] as const;
  await copyFile(foreign.certFile, agent.certFile);
  await copyFile(foreign.keyFile, agent.keyFile);

  expect(await refused(scene, h1, 'restore', 'plan', '--discard-current')).toMatchObject({
    exitCode: 3,
    code: 'GUARD_CREDENTIALS',
    message: `h1: no CA in ${caFile} has signed the certificate ${agent.certFile}`,
  });
  await writeFile(agent.certFile, good[0]);
  await writeFile(agent.keyFile, good[1]);
  expect((await run(scene, h1, await plan(scene, h1, '--discard-current'))).exitCode).toBe(0);
});
