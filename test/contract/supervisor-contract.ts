import { existsSync } from 'node:fs';
import { execa } from 'execa';
import { describe, expect, test, vi } from 'vitest';
import { processesUsing } from '../../src/host/procfs/open-files.ts';
import type { Supervisor } from '../../src/host/supervisor/supervisor.ts';
import {
  etcdCommand,
  killAll,
  NEVER,
  type OpenFixture,
  type SupervisorFixture,
} from '../support/host/supervisor-fixtures.ts';

const PATIENT = { timeout: 20_000, interval: 50 };

interface Platform {
  readonly kind: Supervisor['kind'];
  /** The reason why the fixture cannot run on this machine. */
  readonly skipped: string | undefined;
  readonly openFixture: OpenFixture;
  /** Whether the supervisor restarts etcd after an exit. */
  readonly restarts: boolean;
  /**
   * The kubelet restarts an etcd until the supervisor has seen its exit, and starts etcd after a release. The
   * tests then run at once, because they mostly wait for it.
   */
  readonly isKubelet?: boolean;
}

/** The tests that every supervisor must pass, with a real etcd. */
export function describeSupervisor({
  kind,
  skipped,
  openFixture,
  restarts,
  isKubelet = false,
}: Platform): void {
  describe.skipIf(skipped !== undefined)(
    `supervisor ${kind}${skipped === undefined ? '' : `: ${skipped}`}`,
    { concurrent: isKubelet },
    () => {
      test('etcd runs after start, and no process uses its data after stop', async ({ expect }) => {
        await using fixture = await openFixture();
        const supervisor = await fixture.open();
        await supervisor.check(NEVER);
        expect(await supervisor.state(NEVER)).toMatchObject({ state: 'stopped' });

        await supervisor.start(NEVER);
        await supervisor.start(NEVER);
        await expectRunning(supervisor);
        await expect.poll(() => fixture.etcdPids(), PATIENT).toHaveLength(1);

        await supervisor.stop(NEVER);
        expect(await fixture.etcdPids()).toEqual([]);
        expect(await supervisor.state(NEVER)).toMatchObject({ state: 'stopped' });
        await supervisor.stop(NEVER);
      });

      test('under a hold, only the agent can start etcd, and the hold remains', async ({ expect }) => {
        await using fixture = await openFixture();
        const supervisor = await fixture.open();
        await supervisor.hold('op-1', NEVER);
        await supervisor.hold('op-1', NEVER);

        await fixture.startByOthers();
        expect(await fixture.etcdPids()).toEqual([]);

        await supervisor.start(NEVER);
        await expectRunning(supervisor);
        expect(existsSync(fixture.holdFile)).toBe(true);
        expect(await supervisor.heldBy()).toBe('op-1');
      });

      test('an etcd that exits under a hold is not restarted', async ({ expect }) => {
        await using fixture = await openFixture();
        const supervisor = await fixture.open();
        await supervisor.start(NEVER);
        await supervisor.hold('op-1', NEVER);
        expect(await stateOf(supervisor)).toMatch(/^(running|starting)$/);

        await killEtcd(fixture);
        const look = async (): Promise<string> => {
          if (isKubelet) await killAll([fixture.dataDir]);
          return await stateOf(supervisor);
        };
        await expect.poll(look, PATIENT).toMatch(/^(stopped|failed)$/);
        await fixture.startByOthers();

        expect(await stateOf(supervisor)).toMatch(/^(stopped|failed)$/);
        expect(await fixture.etcdPids()).toEqual([]);
      });

      test('etcd can start after a release, and a second release does nothing', async ({ expect }) => {
        await using fixture = await openFixture();
        const supervisor = await fixture.open();
        await supervisor.hold('op-1', NEVER);
        await supervisor.hold('op-2', NEVER);
        expect(await supervisor.heldBy()).toBe('op-2');
        await supervisor.release(NEVER);
        await supervisor.release(NEVER);

        expect(await supervisor.heldBy()).toBeUndefined();
        expect(existsSync(fixture.holdFile)).toBe(false);
        expect(await stateOf(supervisor)).toMatch(isKubelet ? /^(starting|running)$/ : /^stopped$/);
        await supervisor.start(NEVER);
        await expectRunning(supervisor);
      });

      test('a fence survives a hold, its release and a restart of the agent', async ({ expect }) => {
        await using fixture = await openFixture();
        const first = await fixture.open();
        const fence = { by: 'op-0', since: '2026-11-24T00:00:00.000Z' };
        await first.fence(fence, NEVER);
        await first.hold('op-1', NEVER);
        await first.release(NEVER);
        expect(await first.heldBy()).toBeUndefined();
        const supervisor = await fixture.open();
        expect(await supervisor.fencedBy()).toEqual(fence);
        await fixture.startByOthers();
        expect(await fixture.etcdPids()).toEqual([]);

        await supervisor.start(NEVER);
        await expectRunning(supervisor);
        expect(await supervisor.fencedBy()).toEqual(fence);
        await supervisor.hold('op-2', NEVER);
        await supervisor.liftFence(NEVER);
        await supervisor.liftFence(NEVER);
        expect(await supervisor.heldBy()).toBe('op-2');
        await supervisor.release(NEVER);
        expect(existsSync(fixture.holdFile)).toBe(false);
      });

      test('a hold survives the agent, also after a crash during a start of etcd', async ({ expect }) => {
        await using fixture = await openFixture();
        const first = await fixture.open();
        await first.hold('op-1', NEVER);
        const second = await fixture.open();
        expect(await second.heldBy()).toBe('op-1');

        await fixture.leaveStartHalfDone();
        const third = await fixture.open();
        expect(await third.heldBy()).toBe('op-1');
        await fixture.startByOthers();
        expect(await fixture.etcdPids()).toEqual([]);
      });

      if (restarts)
        test('a killed etcd is restarted without a hold', async ({ expect }) => {
          await using fixture = await openFixture();
          const supervisor = await fixture.open();
          await supervisor.start(NEVER);
          const [killed] = await killEtcd(fixture);

          await expect
            .poll(async () => (await fixture.etcdPids()).filter((pid) => pid !== killed), PATIENT)
            .toHaveLength(1);
          await expectRunning(supervisor);
          await supervisor.stop(NEVER);
          expect(await fixture.etcdPids()).toEqual([]);
        });

      test('an etcd that exits right after its start is reported with its log lines, and the hold remains', async ({
        expect,
      }) => {
        await using fixture = await openFixture({ flags: ['--no-such-flag'], settleMs: 20_000 });
        const supervisor = await fixture.open();
        await supervisor.hold('op-1', NEVER);

        await expect(supervisor.start(NEVER)).rejects.toMatchObject({
          code: 'ETCD_START_FAILED',
          message: expect.stringContaining('no-such-flag') as unknown,
        });
        expect(await supervisor.heldBy()).toBe('op-1');
        expect(existsSync(fixture.holdFile)).toBe(true);
        await expect.poll(() => stateOf(supervisor), PATIENT).toMatch(/^(stopped|failed)$/);
      });

      test('stop fails with the process ID of a second etcd that waits for the database lock', async ({
        expect,
      }) => {
        await using fixture = await openFixture();
        const supervisor = await fixture.open();
        await supervisor.start(NEVER);
        await expect.poll(() => fixture.etcdPids(), PATIENT).toHaveLength(1);
        const [file = '', ...args] = await etcdCommand(fixture.dataDir);
        const stray = execa(file, args, { reject: false, stdio: 'ignore' });
        await expect.poll(() => fixture.etcdPids(), PATIENT).toContain(stray.pid);

        await expect(supervisor.stop(NEVER)).rejects.toMatchObject({
          code: 'ETCD_STILL_RUNNING',
          details: { pids: [String(stray.pid)] },
        });

        stray.kill('SIGKILL');
        await stray;
        await supervisor.stop(NEVER);
      });
    },
  );
}

async function stateOf(supervisor: Supervisor): Promise<string> {
  return (await supervisor.state(NEVER)).state;
}

/** With Type=notify, the state is `starting` until etcd has a leader. */
async function expectRunning(supervisor: Supervisor): Promise<void> {
  await vi.waitFor(async () => {
    expect(await stateOf(supervisor)).toBe('running');
  }, PATIENT);
}

async function killEtcd(fixture: SupervisorFixture): Promise<number[]> {
  await vi.waitFor(async () => {
    expect(await fixture.etcdPids()).toHaveLength(1);
  }, PATIENT);
  const users = await processesUsing([fixture.dataDir]);
  for (const { pid } of users) process.kill(pid, 'SIGKILL');
  return users.map(({ pid }) => pid);
}
