import { expect, test } from 'vitest';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import { LabCluster } from '../../support/lab-cluster.ts';
import { openHealthyScene, putKeys, save } from '../restore-scene.ts';

const AHEAD_MS = 400 * 24 * 3600 * 1000;

/** Sets the clock of an agent ahead, without a change to its timers. */
const CLOCK_AHEAD = `
  const Real = Date;
  globalThis.Date = class extends Real {
    constructor(...parts) { if (parts.length === 0) super(Real.now() + ${AHEAD_MS}); else super(...parts); }
    static now() { return Real.now() + ${AHEAD_MS}; }
  };`;

test('after a clock was ahead, the newest data is kept, found and watched', async () => {
  await using scene = await openHealthyScene({
    hosts: 1,
    env: { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(CLOCK_AHEAD)}` },
    // The run that the next agent starts at once needs a member that serves.
    overrides: () => ({ supervisor: { onAgentStop: 'leave' } }),
    configure: (config) => ({
      ...config,
      snapshots: { keep: 2, schedule: { cron: '0 0 1 1 *', jitterSeconds: 0 } },
    }),
  });
  const host = scene.lab.host(0);
  for (const prefix of ['a', 'b']) {
    await putKeys(host, 1, prefix);
    expect(Date.parse((await save(scene, host)).takenAt)).toBeGreaterThan(Date.now() + AHEAD_MS / 2);
  }
  await scene.lab.stopAgent(host, 'SIGTERM');

  await using lab = new LabCluster(scene.lab.hosts);
  await lab.startAgent(host);
  await lab.untilHealthy();
  // The schedule starts one run, because its record is dated in the future.
  await expect
    .poll(async () => (await lab.ask(host, 'status', {})).schedule?.last?.outcome, { timeout: 30_000 })
    .toBe('done');
  const { snapshots } = await lab.ask(host, 'status', {});
  expect(snapshots).toMatchObject({ count: 2, futureDated: { count: 1 } });
  expect(Date.parse(snapshots.newestVerifiedAt ?? '')).toBeLessThanOrEqual(Date.now());
  expect((await lab.cli(host, 'status')).stdout).toMatch(/WRONG DATE .* is dated in the future.*timedatectl/);
  expect((await lab.cli(host, 'doctor', '--config', host.configFile)).stdout).toMatch(
    /^warn +snapshots\.fresh +snapshot \S+ is dated in the future/m,
  );

  await putKeys(host, 1, 'c');
  const { manifest: last } = await lab.json<{ manifest: SnapshotManifest }>(host, 'snapshot', 'save');
  const after = await lab.ask(host, 'status', {});
  expect(after.snapshots).toMatchObject({ count: 2, newestVerified: { id: last.id } });
  expect(after.snapshots.futureDated).toBeUndefined();
  expect(
    (await lab.cli(host, '--config', host.configFile, 'snapshot', 'get', 'latest', 'c000000')).exitCode,
  ).toBe(0);
});
