import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { readdir, rm, watch } from 'node:fs/promises';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { callAgent } from '../../../src/cli/control-client.ts';
import type { ControlResult } from '../../../src/formats/methods/control.ts';
import { RUNS_ALL, variant } from '../../support/all-cases.ts';
import { fill, makeRoom, mountSmallDisk } from '../../support/host/small-disk.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import { startS3Server, whyNoS3Server, type S3Server } from '../../support/stores/s3-server.ts';
import { ageUploads, unfinishedUploads } from '../../support/stores/s3-store-fixture.ts';
import { TcpProxy, type Fault } from '../../support/tcp-proxy.ts';
import { until } from '../../support/until.ts';
import { openHealthyScene, PATIENT, plan, run, save, type Scene } from '../restore-scene.ts';

const skipped = whyNoS3Server();
/** Random values cannot be compressed. So the copy has several parts. */
const DATABASE_MIB = 28;
const PARTS_AT_ONCE = 2;
const THROTTLED = 'uploading (throttled: etcd has writes)';

/** When the agent is killed: when it creates a file, when it sends a request, or when the server has responded. */
type Moment = { readonly file: RegExp } | { readonly request: RegExp } | { readonly response: RegExp };

const MOMENTS: readonly (readonly [string, Moment])[] = [
  ['while it encrypts the copy', { file: /\.upload\.partial$/ }],
  ['when the copy is encrypted', { file: /\.upload$/ }],
  ['before the upload begins', { request: /^POST \S+\?uploads/ }],
  ['when the upload has begun', { response: /^POST \S+\?uploads/ }],
  ['while it sends a part', { request: /^PUT \S+partNumber=3/ }],
  ['when a part is stored', { response: /^PUT \S+partNumber=2/ }],
  ['before the upload is completed', { request: /^POST \S+uploadId=/ }],
  ['when the upload is completed', { response: /^POST \S+uploadId=/ }],
  ['before the manifest is stored', { request: /^PUT \S+manifest\.json/ }],
  ['when the manifest is stored', { response: /^PUT \S+manifest\.json/ }],
];

/** What `lifeboat status` prints meanwhile. */
const FAULTS: readonly (readonly [string, Fault, RegExp])[] = [
  ['responds with 503', { status: 503 }, /WAITS +REMOTE_UNAVAILABLE: s3:.* status 503, SlowDown/],
  ['responds with 500', { status: 500 }, /WAITS +REMOTE_UNAVAILABLE: s3:.* status 500, InternalError/],
  ['closes all connections', { cutAfterBytes: 0 }, /WAITS +REMOTE_UNAVAILABLE: s3:/],
  ['is silent', { silentAfterBytes: 0 }, /off-site now .* last progress [\d.]+ s ago/],
  ['is slow', { bytesPerSecond: 1 << 20 }, /off-site now +uploading +\d+\.\d MiB \/ .* last progress/],
];

/** Each look starts a process, and an upload that failed waits ten seconds. */
const BY_COMMAND = { ...PATIENT, interval: 1000 };

/** The other cases run with LIFEBOAT_ALL_CASES. */
const TELLING = ['when a part is stored', 'closes all connections'];

function chosen<T extends readonly [string, ...unknown[]]>(cases: readonly T[]): T[] {
  return cases.filter(([name]) => RUNS_ALL || TELLING.includes(name));
}

describe.skipIf(skipped !== undefined)(`copies in a bucket ${skipped ?? ''}`, () => {
  let server: S3Server;
  let proxy: TcpProxy;
  let scene: Scene;
  let h1: LabHost;
  let faultOf: (head: string) => Fault = () => ({});

  beforeAll(async () => {
    server = await startS3Server();
    proxy = await new TcpProxy({ targetPort: server.port, faultOf: (head) => faultOf(head) }).listen();
    const s3 = { ...server.settings, endpoint: proxy.url };
    scene = await openHealthyScene({
      hosts: 2,
      configure: (config) => ({
        ...config,
        snapshots: { copies: 0, offsite: { s3, encryptTo: 'none', throttle: true } },
      }),
    });
    h1 = scene.lab.host(0);
    for (let count = 0; count < DATABASE_MIB; count += 1) await putRandom(h1, `key-${count}`);
    await save(scene, h1);
    await scene.lab.json(h1, 'snapshot', 'push');
  }, 120_000);
  afterAll(async () => {
    for (const opened of [scene, proxy, server]) await opened[Symbol.asyncDispose]();
  });

  /** As another host lists them. */
  const copies = async (): Promise<string[]> => {
    const command = ['snapshot', 'list', '--offsite'];
    const listed = await scene.lab.json<ControlResult<'snapshot.list-offsite'>>(
      scene.lab.host(1),
      ...command,
    );
    expect(listed.damaged).toEqual([]);
    return listed.copies.map((copy) => copy.id);
  };
  /** The next start of the agent then uploads the newest snapshot at once. */
  const removeCopies = async (): Promise<void> => {
    await rm(join(server.bucketDirectory, 'snapshots'), { recursive: true, force: true });
  };
  const incomingDirectory = (): string => join(h1.directory, 'state', 'snapshots', 'incoming');
  const restartAgent = async (): Promise<void> => {
    await scene.lab.stopAgent(h1, 'SIGTERM');
    await scene.lab.startAgent(h1);
  };

  /** Uploads the newest snapshot, and kills the agent at that moment. */
  const killAt = async (moment: Moment): Promise<void> => {
    const killed = new AbortController();
    const kill = (): void => {
      process.kill(scene.lab.agentPid(h1), 'SIGKILL');
      killed.abort();
    };
    if ('file' in moment) callAtFile(incomingDirectory(), moment.file, kill).catch(() => undefined);
    faultOf = (head) => {
      if ('request' in moment && moment.request.test(head)) {
        kill();
        return { cutAfterBytes: 0 };
      }
      return 'response' in moment && moment.response.test(head) ? { onLostResponse: kill } : {};
    };
    const pushing = scene.lab.cli(h1, 'snapshot', 'push');
    await once(killed.signal, 'abort');
    faultOf = () => ({});
    await scene.lab.stopAgent(h1, 'SIGKILL');
    await pushing;
  };

  test.each(chosen(MOMENTS))('after kill -9 %s, the next start completes the copy', async (name, moment) => {
    await removeCopies();
    proxy.requests.length = 0;
    await killAt(moment);
    const isPublished = name === 'when the manifest is stored';
    expect(await copies()).toHaveLength(isPublished ? 1 : 0);
    await scene.lab.startAgent(h1);
    await expect.poll(copies, BY_COMMAND).toHaveLength(1);
    const parts = proxy.requests.flatMap((head) => /partNumber=(\d+)/.exec(head)?.[1] ?? []);
    expect(parts.length - new Set(parts).size).toBeLessThanOrEqual(PARTS_AT_ONCE);
    expect(await unfinishedUploads(server)).toEqual([]);
    // The next upload removes the files of a complete one.
    await expect.poll(() => readdir(incomingDirectory()), PATIENT).toHaveLength(isPublished ? 2 : 0);
  });

  variant('an upload that cannot continue leaves nothing after a day', async () => {
    await removeCopies();
    await killAt({ response: /^PUT \S+partNumber=2/ });
    expect(await readdir(incomingDirectory())).toHaveLength(2);
    expect(await unfinishedUploads(server)).toHaveLength(1);
    await ageUploads(server, 25);
    const { snapshots } = await scene.lab.ask(scene.lab.host(1), 'snapshot.list', {});
    expect(snapshots).toEqual([]);
    const directory = join(h1.directory, 'state', 'snapshots');
    for (const name of await readdir(directory)) {
      if (name !== 'incoming') await rm(join(directory, name), { recursive: true });
    }
    await scene.lab.startAgent(h1);
    await save(scene, h1);
    await expect.poll(copies, BY_COMMAND).toHaveLength(1);
    await expect.poll(() => readdir(incomingDirectory()), PATIENT).toEqual([]);
    await expect.poll(() => unfinishedUploads(server), PATIENT).toEqual([]);
  });

  /**
   * Uploads a new snapshot while a client writes. Returns the phases that the agent reported. The client writes only
   * from the start of the transfer until it is throttled: on a busy machine, a whole throttled upload takes minutes.
   */
  const phasesOfPush = async (fullSpeed: boolean): Promise<string[]> => {
    // The agent replaces a removed copy by itself, and the push would then have nothing to do.
    await scene.lab.ctl(h1, 'put', 'written', 'before the snapshot');
    const { id } = await save(scene, h1);
    const ended = new AbortController();
    const phases: string[] = [];
    const needsWrites = (): boolean => !ended.signal.aborted && !phases.includes(THROTTLED);
    // The transfer must last until the agent has seen the writes.
    faultOf = () => (needsWrites() ? { bytesPerSecond: 4 << 20 } : {});
    const writing = until(
      'the throttle or the end of the upload',
      async () => {
        if (phases.includes('uploading')) await scene.lab.ctl(h1, 'put', 'written', 'during the upload');
        return !needsWrites();
      },
      200_000,
    );
    try {
      await callAgent({
        socketPath: h1.socket,
        method: 'snapshot.push',
        params: { id, fullSpeed },
        signal: ended.signal,
        onProgress: ({ phase }) => {
          phases.push(phase);
        },
      });
    } finally {
      ended.abort();
      await writing;
    }
    expect(await copies()).toContain(id);
    return phases;
  };

  variant('an upload is throttled while clients write, unless it must run at full speed', async () => {
    expect(await phasesOfPush(false)).toContain(THROTTLED);
    const phases = await phasesOfPush(true);
    expect(phases).toContain('uploading');
    expect(phases.join()).not.toContain('throttled');
  });

  /** Snapshots succeed during the fault, `status` says why the copy waits, and the copy arrives later. */
  const expectCopyLater = async (text: RegExp, endFault: () => Promise<void>): Promise<void> => {
    await restartAgent();
    await save(scene, h1);
    await expect.poll(async () => (await scene.lab.cli(h1, 'status')).stdout, BY_COMMAND).toMatch(text);
    expect(await readdir(join(server.bucketDirectory, 'snapshots')).catch(() => [])).toEqual([]);
    await endFault();
    await expect.poll(copies, BY_COMMAND).toHaveLength(1);
    await expect
      .poll(async () => (await scene.lab.cli(h1, 'status')).stdout, BY_COMMAND)
      .not.toContain('WAITS');
  };

  test.each(chosen(FAULTS))('a server that %s only delays the copy', async (_name, fault, text) => {
    await removeCopies();
    faultOf = () => fault;
    await expectCopyLater(text, () => {
      faultOf = () => ({});
      proxy.cut();
      return Promise.resolve();
    });
  });

  test('a restore ends an upload that hangs, and a copy follows it', async () => {
    await removeCopies();
    let isHanging = false;
    faultOf = (head) => {
      if (!head.includes('partNumber=')) return {};
      isHanging = true;
      return { silentAfterBytes: 0 };
    };
    await restartAgent();
    await expect.poll(() => isHanging, PATIENT).toBe(true);
    const made = await plan(scene, h1, '--discard-current');
    faultOf = () => ({});
    proxy.requests.length = 0;

    expect((await run(scene, h1, made)).view.phase).toBe('finished');

    await expect.poll(copies, BY_COMMAND).not.toHaveLength(0);
    // Only an upload that is continued asks for its parts.
    expect(proxy.requests).toContainEqual(expect.stringMatching(/^GET \S+uploadId=/));
  });

  if (RUNS_ALL)
    test.runIf(process.getuid?.() === 0)(
      'a server with a full disk only delays the copy (only root can mount)',
      async () => {
        await removeCopies();
        await using _disk = await mountSmallDisk(server.bucketDirectory, 4 * DATABASE_MIB);
        await fill(server.bucketDirectory);
        await expectCopyLater(/WAITS +REMOTE_UNAVAILABLE: s3:/, () => makeRoom(server.bucketDirectory));
      },
    );
});

async function callAtFile(directory: string, name: RegExp, call: () => void): Promise<void> {
  for await (const { filename } of watch(directory)) {
    if (!name.test(filename ?? '')) continue;
    call();
    return;
  }
}

async function putRandom(host: LabHost, key: string): Promise<void> {
  const body = { key: Buffer.from(key).toString('base64'), value: randomBytes(1 << 20).toString('base64') };
  const response = await fetch(`${host.clientUrl}/v3/kv/put`, { method: 'POST', body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`${response.status} ${await response.text()}`);
}
