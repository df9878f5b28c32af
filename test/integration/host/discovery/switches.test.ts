import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { expect, test } from 'vitest';
import { settingsOf } from '../../../../src/host/discovery/launch/etcd-settings.ts';
import { launchOfCommand } from '../../../../src/host/supervisor-kinds/process/process-kind.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import { freePorts } from '../../../support/free-port.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

/** Starts etcd, and returns the value of the switch in the line with which etcd logs its settings. */
async function switchInLog([program = '', ...args]: readonly string[], cwd: string): Promise<unknown> {
  const etcd = spawn(program, args, { cwd, stdio: ['ignore', 'ignore', 'pipe'] });
  const ended = once(etcd, 'exit');
  let log = '';
  try {
    for await (const line of createInterface(etcd.stderr)) {
      const found = /"force-new-cluster":(true|false)/.exec(line);
      if (found !== null) return found[1] === 'true';
      log += `${line}\n`;
    }
    return log;
  } finally {
    etcd.kill('SIGKILL');
    await ended;
  }
}

test.each([
  ['flag', '--force-new-cluster=True', true],
  ['flag', '-force-new-cluster=t', true],
  ['flag', '--force-new-cluster=0', false],
  ['variable', 'ETCD_FORCE_NEW_CLUSTER=1', true],
  ['variable', 'ETCD_FORCE_NEW_CLUSTER=TRUE', true],
  ['variable', 'ETCD_FORCE_NEW_CLUSTER=F', false],
  ['file', 'force-new-cluster: yes', true],
  ['file', 'force-new-cluster: On', true],
  ['file', 'force-new-cluster: y', true],
  ['file', 'force-new-cluster: off', false],
  ['file', 'Force-New-Cluster: true', true],
  ['file', 'force-new-cluster: no\nforce-new-cluster: yes', true],
  ['file', '<<: { force-new-cluster: yes }', true],
  ['file', 'force-new-cluster: no\n---\nforce-new-cluster: yes', false],
])('the agent reads the %s %j as etcd does', async (source, text, isOn) => {
  await using temporary = await temporaryDirectory();
  const directory = temporary.path;
  const [client, peer] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const settings = Object.entries({
    logger: 'zap',
    'listen-client-urls': client,
    'advertise-client-urls': client,
    'listen-peer-urls': peer,
  });
  const file = join(directory, 'etcd.yaml');
  const lines = [...settings.map((pair) => pair.join(': ')), ...text.split('\n')];
  await writeFile(file, `\uFEFF${lines.join('\r\n')}\r\n`);
  const command = [
    ...(source === 'variable' ? ['/usr/bin/env', text] : []),
    etcdBinary('etcd'),
    ...(source === 'file' ? [`--config-file=${file}`] : settings.map((pair) => `--${pair.join('=')}`)),
    ...(source === 'flag' ? [text] : []),
  ];
  expect(await switchInLog(command, directory)).toBe(isOn);
  expect(settingsOf(await launchOfCommand(command, directory)).forceNewCluster).toBe(isOn);
});
