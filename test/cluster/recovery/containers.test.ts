import { mkdirSync, writeFileSync } from 'node:fs';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { parse } from 'yaml';
import { etcdctl } from '../../support/etcd/etcd-process.ts';
import { etcdCommand } from '../../support/host/supervisor-fixtures.ts';
import { until } from '../../support/until.ts';
import { openHealthyScene, plan, refused, run, save } from '../restore-scene.ts';

/** Returns the words that run a command with `volume` in place of `inside`. */
function withVolume(volume: string, inside: string): string[] {
  return ['--mount', 'sh', '-c', `mount --bind ${volume} ${inside} && exec "$@"`, 'sh'];
}

describe.skipIf(process.getuid?.() !== 0)('etcd in a mount namespace of its own (needs root)', () => {
  test('a neighbour with the path of our data directory fails no check and blocks no restore', async () => {
    await using scene = await openHealthyScene({ hosts: 1 });
    const { lab } = scene;
    const host = lab.host(0);
    await lab.ctl(host, 'put', 'key', 'saved');
    await save(scene, host);
    await lab.ctl(host, 'put', 'key', 'later');
    const volume = join(host.directory, 'volume');
    await mkdir(volume, { mode: 0o700 });
    const command = await etcdCommand(host.dataDir);
    const url = command[command.indexOf('--listen-client-urls') + 1] ?? '';
    // The scene ends each process that names its directory.
    execa('unshare', [...withVolume(volume, host.dataDir), ...command], { stdio: 'ignore' }).catch(
      () => undefined,
    );
    await until('the neighbour', async () => (await etcdctl(url, ['put', 'key', 'theirs'])) === 'OK');

    expect(await lab.cli(host, '--config', host.configFile, 'doctor')).toMatchObject({ exitCode: 0 });
    const { view } = await run(scene, host, await plan(scene, host, '--discard-current'));
    expect(view.phase).toBe('finished');
    expect(await lab.ctl(host, 'get', 'key', '--print-value-only')).toBe('saved');
    expect(await etcdctl(url, ['get', 'key', '--print-value-only'])).toBe('theirs');
  });

  test('the path of the container is refused, and that of `config init` works, also for deleted data', async () => {
    await using scene = await openHealthyScene({
      hosts: 1,
      configure: (config, { directory, dataDir }) => {
        const [script, volume] = [join(directory, 'start-etcd'), join(directory, 'volume')];
        for (const path of [volume, dataDir]) mkdirSync(path, { mode: 0o700 });
        const words = [...withVolume(volume, dataDir), ...(config['supervisor']?.['command'] as string[])];
        const quoted = words.map((word) => `'${word}'`).join(' ');
        writeFileSync(script, `#!/bin/sh\nexec unshare ${quoted}\n`, { mode: 0o755 });
        return { ...config, supervisor: { kind: 'process', command: [script] } };
      },
    });
    const { lab } = scene;
    const host = lab.host(0);
    await lab.ctl(host, 'put', 'key', 'saved');
    await save(scene, host);
    const refusal = await refused(scene, host, 'restore', 'plan', '--discard-current');
    expect(refusal).toMatchObject({ exitCode: 3, code: 'GUARD_SETTINGS' });
    await lab.ctl(host, 'put', 'key', 'later');

    const { stdout } = await lab.cli(host, 'config', 'init', '--pid', String(await lab.etcdPid(host)));
    const { dataDir } = (parse(stdout) as { etcd: { dataDir: string } }).etcd;
    expect(dataDir).toBe(join(host.directory, 'volume'));
    await lab.stopAgent(host, 'SIGTERM');
    await writeFile(
      host.configFile,
      (await readFile(host.configFile, 'utf8')).replace(host.dataDir, dataDir),
    );
    await lab.startAgent(host);
    await lab.untilHealthy();

    await rm(join(dataDir, 'member'), { recursive: true });
    const { view } = await run(scene, host, await plan(scene, host, '--discard-current'));
    expect(view.phase).toBe('finished');
    expect(await lab.ctl(host, 'get', 'key', '--print-value-only')).toBe('saved');
  });
});
