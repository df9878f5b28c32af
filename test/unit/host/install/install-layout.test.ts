import { readdir, readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import {
  installLayout,
  type Distribution,
  type InstallFile,
} from '../../../../src/host/install/install-layout.ts';

const SYSTEMD = new URL('../../../../systemd/', import.meta.url);
const NAMES = (await readdir(SYSTEMD)).toSorted();
const TEXTS = await Promise.all(NAMES.map((name) => readFile(new URL(name, SYSTEMD), 'utf8')));
const DISTRIBUTION: Distribution = {
  root: '/unpacked',
  files: [
    { path: 'bin/lifeboat', mode: 0o755 },
    { path: 'lib/etcd-lifeboat/node', mode: 0o755 },
  ],
  systemd: new Map(NAMES.map((name, index) => [name, TEXTS[index] ?? ''])),
};

function textAt(files: readonly InstallFile[], path: string): string {
  const content = files.find((file) => file.path === path)?.content;
  return content !== undefined && 'text' in content ? content.text : '';
}

test('installs the drop-in for etcd before the agent', () => {
  const paths = installLayout(DISTRIBUTION, { prefix: '/usr/local', unit: 'etcd.service', user: 'etcd' }).map(
    ({ path }) => path,
  );
  const hold = paths.indexOf('/etc/systemd/system/etcd.service.d/50-lifeboat-hold.conf');
  const unit = paths.indexOf('/etc/systemd/system/lifeboat.service');
  expect(hold).toBeGreaterThan(-1);
  expect(unit).toBeGreaterThan(hold);
});

test('adapts the units to the prefix and user', () => {
  const files = installLayout(DISTRIBUTION, { prefix: '/opt/x', unit: 'kv.service', user: 'kv' });
  for (const unit of ['lifeboat.service', 'lifeboat@.service']) {
    const text = textAt(files, `/etc/systemd/system/${unit}`);
    expect(text).toContain('\nExecStart=/opt/x/bin/lifeboat agent ');
    expect(text).toContain('\nExecReload=/opt/x/bin/lifeboat agent-reload ');
    expect(text).toContain('\nUser=kv\n');
    expect(text).not.toContain('/usr/bin/lifeboat');
  }
  const heartbeat = '/etc/systemd/system/lifeboat-heartbeat';
  expect(textAt(files, `${heartbeat}.service`)).toContain('\nExecStart=/opt/x/bin/lifeboat heartbeat\n');
  expect(textAt(files, `${heartbeat}.timer`)).toContain('\nWantedBy=timers.target\n');
  expect(textAt(files, '/opt/x/bin/lifeboat')).toContain("library='/opt/x/lib/etcd-lifeboat'");
});

test('rejects an unknown unit file', () => {
  const systemd = new Map([['lifeboat.service', '[Service]\nExecStart=/bin/true\n']]);
  expect(() =>
    installLayout({ ...DISTRIBUTION, systemd }, { prefix: '/opt/x', unit: 'etcd.service', user: 'etcd' }),
  ).toThrow(expect.objectContaining({ code: 'INTERNAL' }) as Error);
});
