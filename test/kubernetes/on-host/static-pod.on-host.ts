import { existsSync } from 'node:fs';
import { copyFile, readFile, rm, stat } from 'node:fs/promises';
import { describe, test } from 'vitest';
import { describeSupervisor } from '../../contract/supervisor-contract.ts';
import { openStaticPodFixture } from '../../support/host/static-pod-fixture.ts';
import { NEVER } from '../../support/host/supervisor-fixtures.ts';

const PATIENT = { timeout: 60_000, interval: 250 };

describeSupervisor({
  kind: 'static-pod',
  skipped: undefined,
  openFixture: openStaticPodFixture,
  restarts: true,
  isKubelet: true,
});

describe.concurrent('static pods', () => {
  test('a hold stops the control plane and no other pod, and the manifests that existed return without the hold file', async ({
    expect,
  }) => {
    await using fixture = await openStaticPodFixture();
    const [present, absent] = fixture.controlPlane;
    const supervisor = await fixture.open();
    const own = await fixture.writePod(present);
    // The same program in a container of the same name, and a name that begins like that of the first pod.
    const other = await fixture.writePod(present.replace('.yaml', '-events.yaml'));
    await expect.poll(async () => [...(await own()), ...(await other())], PATIENT).toHaveLength(2);
    const others = await other();
    expect(await supervisor.controlPlane?.isStopped(NEVER)).toBe(false);

    await supervisor.hold('op-1', NEVER);
    expect(await own()).toEqual([]);
    expect(await supervisor.controlPlane?.isStopped(NEVER)).toBe(true);
    expect((await stat(present)).isDirectory()).toBe(true);

    await rm(fixture.holdFile);
    await fixture.open();
    await expect.poll(own, PATIENT).toHaveLength(1);
    await expect.poll(() => fixture.etcdPids(), PATIENT).toHaveLength(1);
    expect(await other()).toEqual(others);
    expect(existsSync(absent)).toBe(false);
    expect(await readFile(fixture.manifest, 'utf8')).toContain('--initial-cluster-state=existing');
  });

  test('an etcd without data founds no cluster, unless the operator asks for one', async ({ expect }) => {
    await using fixture = await openStaticPodFixture({ settleMs: 3000 });
    const supervisor = await fixture.open();
    await rm(`${fixture.dataDir}/member`, { recursive: true });

    await expect(supervisor.start(NEVER)).rejects.toMatchObject({ code: 'ETCD_START_FAILED' });
    expect(existsSync(`${fixture.dataDir}/member/wal`)).toBe(false);

    await supervisor.start(NEVER, { mayFoundCluster: true });
    await expect.poll(() => existsSync(`${fixture.dataDir}/member/wal`), PATIENT).toBe(true);
  });

  test('a copy of a manifest is refused by name, and leaves no hold', async ({ expect }) => {
    await using fixture = await openStaticPodFixture();
    const supervisor = await fixture.open();
    await supervisor.start(NEVER);
    await copyFile(fixture.manifest, `${fixture.manifest}.bak`);

    const refusal = { code: 'HOLD_UNSUPPORTED', message: expect.stringContaining('.yaml.bak') as unknown };
    await expect(supervisor.check(NEVER)).rejects.toMatchObject(refusal);
    await expect(supervisor.hold('op-1', NEVER)).rejects.toMatchObject(refusal);
    expect(existsSync(fixture.holdFile)).toBe(false);
  });
});
