import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withVariants } from '../../support/all-cases.ts';
import { startEtcd } from '../../support/etcd/etcd-process.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { openScene, putKeys, refused, save } from '../restore-scene.ts';

type EtcdSection = Record<string, unknown>;

/**
 * A cluster of one host whose etcd is started by a script, so that the agent cannot compare the
 * flags when it loads the configuration. `wrong` changes the section `etcd` of the agent.
 */
async function openWrongScene(wrong: (host: LabHost) => EtcdSection) {
  const scene = await openScene({
    hosts: 1,
    configure: (config, host) => {
      const script = join(host.directory, 'start-etcd');
      const command = (config['supervisor']?.['command'] as string[]).map((word) => `'${word}'`);
      writeFileSync(script, `#!/bin/sh\nexec ${command.join(' ')}\n`, { mode: 0o755 });
      return {
        ...config,
        supervisor: { kind: 'process', command: [script] },
        etcd: { ...config['etcd'], ...wrong(host) },
      };
    },
  });
  await scene.lab.untilHealthy();
  return scene;
}

test.each(
  withVariants<[string, (host: LabHost) => EtcdSection, string]>(
    [
      ['data directory', ({ directory }) => ({ dataDir: join(directory, 'other') }), 'etcd.dataDir'],
      ['member name', () => ({ memberName: 'another' }), 'etcd.memberName'],
    ],
    [
      ['WAL directory', ({ directory }) => ({ walDir: join(directory, 'wal') }), 'etcd.walDir'],
      ['peer URL', () => ({ peerUrls: ['http://127.0.0.1:1'] }), 'etcd.peerUrls'],
      ['endpoint where nothing answers', () => ({ endpoint: 'http://127.0.0.1:1' }), 'etcd.endpoint'],
    ],
  ),
)('an etcd with another %s than configured is never stopped', async (_, wrong, setting) => {
  await using scene = await openWrongScene(wrong);
  const host = scene.lab.host(0);
  await putKeys(host, 10);
  const pid = await scene.lab.etcdPid(host);
  const refusal = await refused(scene, host, 'restore', 'plan', '--discard-current');
  expect(refusal).toMatchObject({ exitCode: 3, code: 'GUARD_SETTINGS' });
  expect(refusal.message).toMatch(new RegExp(`^h1: .*process ${pid}.*${setting} is `));
  expect(await scene.lab.etcdPid(host)).toBe(pid);
  await scene.lab.ctl(host, 'endpoint', 'health');
});

test('an etcd is never stopped while another one answers at the configured endpoint', async () => {
  await using other = await startEtcd();
  await using scene = await openWrongScene(() => ({ endpoint: other.endpoint }));
  const host = scene.lab.host(0);
  await save(scene, host);
  const refusal = await refused(scene, host, 'restore', 'plan', '--discard-current');
  expect(refusal).toMatchObject({ exitCode: 3, code: 'GUARD_SETTINGS' });
  expect(refusal.message).toContain(
    `etcd.endpoint is ${other.endpoint}, but etcd listens on ${host.clientUrl}`,
  );
});
