import { execa } from 'execa';
import { rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { withoutRawText } from '../../../src/base/text/raw-text.ts';
import { clusterStatusText } from '../../../src/cli/host/cluster-status.ts';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import { RELEASE } from '../../package/package-files.ts';
import { LIFEBOAT, type LabHost } from '../../support/lab-cluster.ts';
import {
  advised,
  loseMembers,
  openHealthyScene,
  PATIENT,
  plan,
  putKeys,
  refused,
  run,
  runInBackground,
  save,
  statusWithAdvice,
  threeOf,
  viewAt,
  type Scene,
} from '../restore-scene.ts';
import { readPageEvent } from './page-events.ts';

/** Waits until the page has this headline, and checks that `lifeboat status --all` has the same text. */
async function expectStatus(scene: Scene, host: LabHost, headline: string): Promise<ClusterStatus> {
  // What is in progress can end between the two readings.
  await expect
    .poll(async () => {
      const { headline: shown, inProgress } = await readPageEvent(host);
      return inProgress === undefined ? shown : inProgress.join();
    }, PATIENT)
    .toContain(headline);
  const { stdout, exitCode } = await scene.lab.cli(host, 'status', '--all');
  const page = clusterStatusText(await readPageEvent(host), (style, text) =>
    style === 'command' ? advised(host, text) : text,
  ).join('\n');
  expect(withoutNumbers(stdout)).toBe(withoutNumbers(withoutRawText(page)));
  expect(stdout).not.toContain('all members are running');
  expect(exitCode).toBe(0);
  const [table = ''] = stdout.split('\n\n').slice(1);
  for (const line of table.split('\n')) expect(line.length).toBeLessThan(81);
  return await readPageEvent(host);
}

/** Ages and revisions change between two readings, and a new hour can begin. */
function withoutNumbers(text: string): string {
  return text
    .replace(/^last 24 h.*/m, (line) => line.replaceAll(/[ |]/g, ''))
    .replaceAll(/just now|[\d.,]+ (ms|s|min)( ago)?/g, 'N')
    .replaceAll(/ +/g, ' ')
    .trim();
}

test('the page and `status --all` show the same in each situation, with the next command', async () => {
  await using scene = await openHealthyScene({
    hosts: 3,
    // Holds a restore until the test has looked at it.
    overrides: ({ directory }) => ({
      restore: {
        preStop: {
          command: ['/bin/sh', '-c', `while [ -e ${join(directory, 'wait')} ]; do sleep 0.1; done`],
        },
      },
    }),
  });
  const { lab } = scene;
  const [h1, h2, h3] = threeOf(scene);
  await putKeys(h1, 10);
  await save(scene, h1);

  const healthy = await expectStatus(scene, h1, 'The cluster works: 3 of 3 members serve.');
  expect((await lab.cli(h1, 'status', '--all', '--verbose')).stdout).toContain(RELEASE);
  expect(healthy.proposals).toMatchObject([{ action: 'nothing' }]);
  expect(healthy.timeline).toMatchObject([
    { hours: 1, snapshots: 1, failed: 0, restores: 0 },
    { hours: 24, snapshots: 1, failed: 0, restores: 0 },
  ]);

  await lab.stopAgent(h3, 'SIGTERM');
  const degraded = await expectStatus(scene, h1, 'The cluster works: 2 of 3 members serve.');
  expect(degraded).toMatchObject({
    hosts: [{ agent: 'h1' }, { agent: 'h2' }],
    silent: [{ agent: 'h3' }],
    proposals: [{ action: 'start', hosts: ['h3'], what: expect.stringContaining('switch it on') as string }],
  });

  const withoutH3 = await plan(scene, h1, '--discard-current', '--without', 'h3');
  await putKeys(h1, 1, 'after-the-plan-');
  const { lostRevisions } = (await run(scene, h1, withoutH3)).view;
  expect(lostRevisions).toBe((withoutH3.measured.lostRevisions ?? 0) + 1);
  const restored = await expectStatus(scene, h1, 'The cluster works: 2 of 2 members serve.');
  expect(restored.operation).toMatchObject({ phase: 'finished', role: 'coordinator', lostRevisions });
  for (const host of [h1, h2]) {
    expect(await viewAt(scene, host, withoutH3.decided.operation)).toMatchObject({ lostRevisions });
  }

  await lab.startAgent(h3);
  await expect
    .poll(async () => (await readPageEvent(h1)).hosts.map(({ member }) => member), PATIENT)
    .toContain('fenced');
  const fenced = await expectStatus(scene, h1, 'The cluster works: 2 of 2 members serve.');
  expect(fenced.proposals).toMatchObject([{ hosts: ['h3'], command: 'lifeboat member rejoin' }]);
  await lab.json(h3, 'member', 'rejoin', '--yes');
  await expectStatus(scene, h3, 'The cluster works: 3 of 3 members serve.');

  await loseMembers(scene, [h2, h3]);
  const lost = await expectStatus(scene, h1, 'The cluster has no quorum: 0 of 3 members serve.');
  expect(lost.proposals.at(-1)).toMatchObject({ action: 'restore', hosts: ['h1'] });
  const cleaning = await refused(scene, h1, 'restore', 'clean', withoutH3.decided.operation, '--yes');
  expect(cleaning).toMatchObject({ exitCode: 3, code: 'MEMBER_NO_QUORUM' });

  await save(scene, h1);
  const saved = await expectStatus(scene, h1, 'The cluster has no quorum: 0 of 3 members serve.');
  expect(saved.proposals).toMatchObject([{ command: 'lifeboat restore plan' }]);
  await writeFile(join(h1.directory, 'wait'), '');
  const running = runInBackground(scene, h1, await plan(scene, h1));
  // Also on a host that does not coordinate it.
  const held = await expectStatus(scene, h2, 'A restore is running: stopping.');
  expect(held.operation).toMatchObject({ role: 'coordinator', hosts: [{}, {}, {}] });
  await rm(join(h1.directory, 'wait'));
  expect((await running).view.phase).toBe('finished');
  await expectStatus(scene, h2, 'The cluster works: 3 of 3 members serve.');

  await lab.stopAgent(h1, 'SIGTERM');
  await lab.stopAgent(h2, 'SIGTERM');
  // Nobody can tell whether the members of the silent hosts run.
  const alone = await expectStatus(scene, h3, 'h3 runs without quorum at revision ');
  expect(alone.doubt).toContain('It is unknown whether the cluster works: ');
  expect((await statusWithAdvice(scene, h3)).stdout).toMatch(/next\n.*h3.*\n.*snapshot save\n.*h1/);
});

test('`status --watch` updates until Ctrl-C', async () => {
  await using scene = await openHealthyScene({ hosts: 1 });
  const watching = execa(
    process.execPath,
    [LIFEBOAT, '--socket', scene.lab.host(0).socket, 'status', '--watch'],
    { reject: false },
  );
  let watched = '';
  watching.stdout.on('data', (text: Buffer) => {
    watched += text.toString();
    if (watched.split('The cluster works').length > 2) watching.kill('SIGINT');
  });
  expect(await watching).toMatchObject({ exitCode: 0, stderr: '' });
});
