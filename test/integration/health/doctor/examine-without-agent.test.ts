import { existsSync } from 'node:fs';
import { chmod, mkdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { stringify } from 'yaml';
import { examineWithoutAgent } from '../../../../src/agent/status/examine-without-agent.ts';
import type { HostReport } from '../../../../src/formats/status/doctor-report.ts';
import { loadConfig } from '../../../../src/host/config/load/load-config.ts';
import { StartPermit } from '../../../../src/host/supervisor/start-permit.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { etcdCommand, installEtcd, installHold, NEVER } from '../../../support/host/supervisor-fixtures.ts';
import { startSystemdUser, whyNoSystemdUser } from '../../../support/host/systemd-user.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

const WHY_NOT = whyNoSystemdUser();

type Sections = Record<string, Record<string, unknown>>;

async function examine(directory: string, sections: Sections): Promise<HostReport> {
  const configFile = join(directory, 'c.yaml');
  const stateDir = join(directory, 'state');
  const whole = { ...sections, agent: { name: 'h1', stateDir, ...sections['agent'] } };
  await writeFile(configFile, stringify(whole), { mode: 0o600 });
  const config = await loadConfig(configFile);
  const searchPath = join(etcdBinary('etcd'), '..');
  return await examineWithoutAgent({ config, configFile, searchPath, agentProblem: 'it is down' }, NEVER);
}

function check(report: HostReport, id: string): string {
  const found = report.checks.find((one) => one.id === id);
  return `${found?.status ?? 'none'} ${found?.found ?? ''}`;
}

test('reports a configuration that does not match etcd, and a state directory that others can read', async () => {
  await using directory = await temporaryDirectory();
  await using etcd = await startEtcd();
  await mkdir(join(directory.path, 'state'));
  await chmod(join(directory.path, 'state'), 0o755);
  const report = await examine(directory.path, {
    agent: { controlSocketGroup: 'no-such-group' },
    etcd: {
      memberName: 'another',
      endpoint: etcd.endpoint,
      peerUrls: ['http://10.0.0.1:2380'],
      dataDir: etcd.dataDir,
      binary: '/nonexistent/etcd',
    },
    supervisor: { kind: 'process', command: ['/bin/false'] },
    mesh: { listen: '127.0.0.1:7400' },
  });
  expect(check(report, 'agent.running')).toMatch(/^fail it is down/);
  expect(check(report, 'agent.socket')).toBe(
    'fail group no-such-group (`agent.controlSocketGroup`) does not exist',
  );
  expect(check(report, 'agent.state')).toMatch(/^warn .* mode 0755\. Other users can read it/);
  expect(check(report, 'etcd.process')).toBe(`ok etcd is running, process ${etcd.pid}`);
  expect(check(report, 'etcd.settings')).toMatch(
    /^fail .*etcd\.memberName is another, but etcd uses m1; etcd\.peerUrls is http:\/\/10\.0\.0\.1:2380, but the member list of the cluster has http/,
  );
  expect(check(report, 'etcd.member')).toMatch(/^fail http:\S+ is served by member m1, expected another$/);
  expect(check(report, 'etcd.binary')).toMatch(
    /^fail cannot read the version of the etcd .*\/nonexistent\/etcd/,
  );
  expect(check(report, 'supervisor.rights')).toMatch(/^skipped the agent runs etcd itself/);
  expect(check(report, 'snapshots.schedule')).toMatch(/^warn/);
});

describe.skipIf(WHY_NOT !== undefined)(
  `with etcd as a unit of systemd${WHY_NOT === undefined ? '' : `: ${WHY_NOT}`}`,
  () => {
    test('reports a unit that ignores holds, and a hold without an active operation', async () => {
      await using manager = await startSystemdUser();
      const dataDir = join(manager.directory, 'etcd');
      const command = await etcdCommand(dataDir);
      const after = (flag: string): string => command[command.indexOf(flag) + 1] ?? '';
      await installEtcd(manager, command);
      await execa(manager.systemctl, ['start', 'etcd.service']);
      const sections = {
        etcd: {
          memberName: 'm1',
          endpoint: after('--listen-client-urls'),
          peerUrls: [after('--listen-peer-urls')],
          dataDir,
          binary: etcdBinary('etcd'),
        },
        agent: { controlSocket: join(manager.runtimeDir, 'control.sock') },
        supervisor: { kind: 'systemd', systemctl: manager.systemctl },
      };
      await mkdir(join(manager.directory, 'state'), { mode: 0o700 });
      const without = await examine(manager.directory, sections);
      expect(check(without, 'supervisor.rights')).toMatch(/^fail the unit has no ConditionPathExists=\|!/);
      expect(check(without, 'etcd.process')).toMatch(/^ok etcd\.service is running, process \d+$/);
      expect(check(without, 'etcd.settings')).toMatch(/^ok /);

      const hold = join(manager.directory, 'state', 'hold');
      await installHold(manager, join(manager.directory, 'state'));
      const sound = await examine(manager.directory, sections);
      expect(check(sound, 'supervisor.rights')).toMatch(
        /^ok user \S+ can stop, hold and start etcd\.service$/,
      );
      expect(check(sound, 'supervisor.hold')).toBe('ok no hold prevents etcd from starting');
      expect(check(sound, 'supervisor.boot')).toBe('warn etcd.service will not start at the next boot');
      await manager.install('boot.target', '[Unit]\nWants=etcd.service\n');
      await execa(manager.systemctl, ['start', 'boot.target']);
      expect(check(await examine(manager.directory, sections), 'supervisor.boot')).toMatch(/^ok /);

      await writeFile(hold, '{"operation":"20261123T155353Z-dcacb3"}');
      await execa(manager.systemctl, ['stop', 'etcd.service']);
      const held = await examine(manager.directory, sections);
      expect(check(held, 'supervisor.hold')).toMatch(
        /^fail operation 20261123T155353Z-dcacb3 holds etcd, but is not active/,
      );
      expect(check(held, 'etcd.process')).toMatch(
        /^fail etcd is stopped: operation 20261123T155353Z-dcacb3 holds it$/,
      );
      expect(check(held, 'etcd.member')).toMatch(
        /^skipped etcd is not running\. Its WAL belongs to member [0-9a-f]{16} of cluster [0-9a-f]{16}$/,
      );

      // An agent that was killed while it started etcd leaves this permit. Only the next agent removes it.
      const { path: permit } = new StartPermit(manager.runtimeDir);
      await writeFile(permit, '');
      expect(check(await examine(manager.directory, sections), 'supervisor.rights')).toContain(permit);
      expect(existsSync(permit)).toBe(true);
    });
  },
);
