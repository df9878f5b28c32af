import { execa } from 'execa';
import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { freeze } from '../../support/host/freeze-process.ts';
import { hangingFile } from '../../support/host/hanging-file.ts';
import { sampleManifest } from '../../support/sample-manifest.ts';
import { openHealthyScene, PATIENT, putKeys, save } from '../restore-scene.ts';

/** Creates a file whose every read takes more than a second, as on a busy disk. */
async function slowFile(path: string): Promise<AsyncDisposable> {
  const fifo = await hangingFile(path);
  const writer = execa('sh', ['-c', 'while sleep 1.1 > "$0"; do sleep 0.1; done', path], { reject: false });
  return {
    [Symbol.asyncDispose]: async () => {
      writer.kill();
      await fifo[Symbol.asyncDispose]();
      await writer;
    },
  };
}

test('a slow directory fails no check, and the status names each answer that it did not wait for', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    overrides: () => ({ snapshots: { log: {} }, etcd: { requestTimeoutSeconds: 6 } }),
  });
  const { lab } = scene;
  const host = lab.host(0);
  await putKeys(host, 1);
  await save(scene, host);
  await expect.poll(async () => (await lab.ask(host, 'status', {})).log?.covered, PATIENT).toBeDefined();
  const slow = join((await lab.ask(host, 'status', {})).snapshots.directory, sampleManifest().id);
  await mkdir(slow);
  {
    await using _slow = await slowFile(join(slow, 'manifest.json'));
    const checks = (await lab.ask(host, 'doctor', { all: false })).hosts.flatMap((one) => one.checks);
    // The slow file is no valid manifest.
    expect(checks.filter(({ id, status }) => status === 'fail' && id !== 'snapshots.files')).toEqual([]);
    expect(checks.find(({ id }) => id === 'snapshots.log')).toMatchObject({ status: 'ok' });
  }

  const pid = await lab.etcdPid(host);
  await freeze(pid);
  const { stdout } = await lab.cli(host, 'status');
  process.kill(pid, 'SIGCONT');
  expect(stdout).toMatch(/unknown: no answer within 5 s.*\n +→ lifeboat --(socket|config) \S+ status --all/);
});
