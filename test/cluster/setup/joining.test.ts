import { expect, test } from 'vitest';
import { doctorReport } from '../../../src/formats/status/doctor-report.ts';
import { createIdentity } from '../../../src/host/identity/create-identity.ts';
import { joinCluster } from '../../../src/mesh/invitation/join-cluster.ts';
import { freePorts } from '../../support/free-port.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { identityOf } from '../../support/lab-identity.ts';
import { openHealthyScene, PATIENT, plan, run, save, threeOf, type Scene } from '../restore-scene.ts';

async function joinThrough({ lab }: Scene, host: LabHost, newHost: LabHost): Promise<void> {
  const invited = await lab.ask(host, 'mesh.invite', { replaceKey: false, requestedBy: 'test' });
  const { stateDir, ...self } = identityOf(newHost);
  const { signal } = new AbortController();
  await joinCluster({ address: invited.address, token: invited.token, self, stateDir, signal });
  process.kill(lab.agentPid(newHost), 'SIGHUP');
}

async function connectedPeers({ lab }: Scene, host: LabHost): Promise<string[]> {
  const status = await lab.ask(host, 'status', {}).catch(() => undefined);
  const connected = status?.peers.filter(({ state }) => state === 'connected') ?? [];
  return connected.map(({ name }) => name).sort();
}

test('three agents learn each other from two tokens, restore the cluster, and report a member without an agent', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    // No host names its peers.
    configure: ({ mesh = {}, ...config }) => ({ ...config, mesh: { listen: mesh['listen'] } }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  expect(
    await lab.ask(h1, 'mesh.invite', { replaceKey: false, requestedBy: 'test' }).catch(String),
  ).toContain('mesh.peers');

  await createIdentity(identityOf(h1));
  process.kill(lab.agentPid(h1), 'SIGHUP');
  await expect
    .poll(
      () => lab.ask(h1, 'mesh.invite', { replaceKey: false, requestedBy: 'test' }).catch(() => undefined),
      PATIENT,
    )
    .toBeDefined();
  await joinThrough(scene, h1, h2);
  // Through the second host: the first one learns of it from its peer.
  await expect.poll(() => connectedPeers(scene, h2), PATIENT).toEqual(['h1']);
  await joinThrough(scene, h2, h3);

  await expect.poll(() => connectedPeers(scene, h1), PATIENT).toEqual(['h2', 'h3']);
  await expect.poll(() => connectedPeers(scene, h2), PATIENT).toEqual(['h1', 'h3']);
  await expect.poll(() => connectedPeers(scene, h3), PATIENT).toEqual(['h1', 'h2']);
  const failures = async (): Promise<string[]> => {
    const { stdout } = await lab.cli(h1, '-o', 'json', 'doctor', '--all', '--config', h1.configFile);
    const { hosts } = doctorReport.parse(JSON.parse(stdout));
    const failed = hosts.flatMap(({ checks }) => checks.filter(({ status }) => status === 'fail'));
    return failed.map(({ id, found }) => `${id}: ${found}`);
  };
  await expect.poll(failures, PATIENT).toEqual([]);

  await lab.ctl(h1, 'put', 'key', 'value');
  await save(scene, h1);
  const made = await plan(scene, h2, '--discard-current');
  expect(await run(scene, h2, made)).toMatchObject({ exitCode: 0, view: { phase: 'finished' } });
  await expect.poll(failures, PATIENT).toEqual([]);

  const [port = 0] = await freePorts(1);
  await lab.ctl(h1, 'member', 'add', 'h4', `--peer-urls=http://127.0.0.1:${port}`);
  await expect
    .poll(async () => (await failures()).join('\n'), PATIENT)
    .toContain('mesh.members: a member of etcd without an agent: a new member');
});
