import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openStoredLog } from '../../../src/backup/offsite/stored-log/stored-log.ts';
import { RemoteCalls } from '../../../src/backup/stores/thread/remote-calls.ts';
import { makeRecipients } from '../../support/age-recipients.ts';
import { startHeartbeatServer } from '../../support/heartbeat-server.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { keysIn } from '../../support/log/followed-member.ts';
import { startS3Server, whyNoS3Server } from '../../support/stores/s3-server.ts';
import { bundleRemoteThread } from '../../support/thread-programs.ts';
import { until } from '../../support/until.ts';
import { openHealthyScene, PATIENT } from '../restore-scene.ts';

const { signal } = new AbortController();
const skipped = whyNoS3Server();

test.skipIf(skipped !== undefined)(
  `the log and its base reach the bucket, and another host takes over without a gap ${skipped ?? ''}`,
  async () => {
    const [keys, threadProgram] = await Promise.all([makeRecipients(), bundleRemoteThread()]);
    await using server = await startS3Server();
    const offsite = { s3: server.settings, encryptTo: [keys.recipients.classic] };
    await using scene = await openHealthyScene({
      hosts: 3,
      configure: (config) => ({ ...config, snapshots: { log: { everySeconds: 1 }, offsite } }),
    });
    const { lab } = scene;
    const identity = {
      self: 'reader',
      peers: [],
      secretFile: join(lab.host(0).directory, '..', 'mesh-secret'),
    };
    const store = new RemoteCalls(threadProgram, { s3: server.settings });
    const log = openStoredLog({
      context: { store, identity, location: 'the bucket', threadProgram },
      identities: [keys.identities.classic],
    });
    const written: string[] = [];
    const write = async (host: LabHost): Promise<void> => {
      const key = `key-${written.length}`;
      written.push(key);
      await lab.ctl(host, 'put', key, 'value');
      await until(`${key} in the bucket`, async () =>
        (await keysIn(log, await log.list({}, signal))).includes(key),
      );
    };
    const uploaderFor = async (host: LabHost): Promise<string | undefined> =>
      (await lab.ask(host, 'status', {})).log?.uploader;

    await lab.json(lab.host(0), 'snapshot', 'save');
    const empty = await lab.cli(lab.host(0), 'snapshot', 'fetch', '--at', 'now', '--skip-unreadable');
    expect(empty.stdout + empty.stderr).toContain('This point is empty');

    await write(lab.host(0));
    await until('one uploader for all', async () => {
      const names = new Set(await Promise.all(lab.hosts.map(uploaderFor)));
      return names.size === 1 && !names.has(undefined);
    });
    await until(
      'a base',
      async () => (await lab.ask(lab.host(0), 'snapshot.list-offsite', {})).copies.length > 0,
    );
    await using monitor = await startHeartbeatServer();
    const heartbeat = async (host: LabHost): Promise<string> =>
      (await lab.cli(host, 'heartbeat', '--url-file', monitor.urlFile)).stdout;
    await expect.poll(() => heartbeat(lab.host(0)), PATIENT).toContain('Called the URL.');
    const first = await uploaderFor(lab.host(0));
    const [lost, other] = lab.hosts.toSorted((a, b) => Number(b.name === first) - Number(a.name === first));
    if (lost === undefined || other === undefined) throw new Error('too few hosts');
    await lab.stopAgent(lost, 'SIGKILL');
    expect(await heartbeat(other)).toContain(`${lost.name}: The agent does not answer`);
    expect(monitor.calls).toHaveLength(1);
    await write(other);
    await write(other);
    expect(await uploaderFor(other)).not.toBe(first);
    expect(await keysIn(log, await log.list({}, signal))).toEqual(written);
    expect(log.problems).toEqual([]);
    await log.close();
  },
);
