import { mkdir, readdir, rename, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { execa } from 'execa';
import { describe, expect, test } from 'vitest';
import { systemClock } from '../../../../../src/base/time/clock.ts';
import { openSystemdSupervisor } from '../../../../../src/host/supervisor-kinds/systemd/systemd-supervisor.ts';
import { StartPermit } from '../../../../../src/host/supervisor/start-permit.ts';
import type { Supervisor } from '../../../../../src/host/supervisor/supervisor.ts';
import { StartMarks } from '../../../../../src/recovery/start-guard/start-marks.ts';
import {
  etcdCommand,
  installEtcd,
  installHold,
  NEVER,
  systemdOptions,
} from '../../../../support/host/supervisor-fixtures.ts';
import {
  startSystemdUser,
  whyNoSystemdUser,
  type SystemdUser,
} from '../../../../support/host/systemd-user.ts';
import { silentLog } from '../../../../support/silent-log.ts';

const WHY_NOT = whyNoSystemdUser();
const PATIENT = { timeout: 20_000, interval: 50 };

async function openOn(manager: SystemdUser): Promise<Supervisor> {
  return await openSystemdSupervisor(systemdOptions(manager), { clock: systemClock, log: silentLog });
}

async function installRealEtcd(manager: SystemdUser): Promise<void> {
  await installEtcd(manager, await etcdCommand(join(manager.directory, 'etcd')));
}

/** Starts the unit like an administrator. Reports whether etcd runs afterwards. */
async function startedByHand(manager: SystemdUser): Promise<boolean> {
  await execa(manager.systemctl, ['start', 'etcd.service'], { reject: false });
  const state = await execa(manager.systemctl, ['is-active', 'etcd.service'], { reject: false });
  return state.stdout === 'active';
}

const MEMBER = { clusterId: 'cdf818194e3a8c32', memberId: '8e9e05c52164694d' };

function marksOf(
  manager: SystemdUser,
  data: { readonly dataDir: string; readonly walDir?: string },
): StartMarks {
  return new StartMarks(data, { stateDir: manager.directory, runtimeDir: manager.runtimeDir });
}

/**
 * Expects that the agent and an administrator cannot start etcd, and that systemctl prints the
 * reason.
 */
async function expectRefused(manager: SystemdUser, supervisor: Supervisor): Promise<void> {
  await expect(supervisor.start(NEVER)).rejects.toMatchObject({
    code: 'ETCD_START_FAILED',
    message: expect.stringContaining('assertion') as unknown,
  });
  const byHand = await execa(manager.systemctl, ['start', 'etcd.service'], { reject: false });
  expect(byHand.exitCode).not.toBe(0);
  expect(byHand.stderr).toContain('Assertion failed on job for etcd.service');
}

describe.skipIf(WHY_NOT !== undefined)(
  `etcd as a unit of systemd${WHY_NOT === undefined ? '' : `: ${WHY_NOT}`}`,
  () => {
    test('without the drop-in, a hold is refused and not written', async () => {
      await using manager = await startSystemdUser();
      const supervisor = await openOn(manager);
      await expect(supervisor.check(NEVER)).rejects.toMatchObject({
        code: 'SUPERVISOR_FAILED',
        message: expect.stringContaining('not-found') as unknown,
      });

      await installRealEtcd(manager);
      await expect(supervisor.check(NEVER)).rejects.toMatchObject({ code: 'HOLD_UNSUPPORTED' });
      await expect(supervisor.hold('op-1', NEVER)).rejects.toMatchObject({ code: 'HOLD_UNSUPPORTED' });
      expect(await supervisor.heldBy()).toBeUndefined();

      await installHold(manager);
      await supervisor.check(NEVER);
      await manager.install('etcd.service.d/later.conf', '[Unit]\nConditionPathExists=\n');
      await expect(supervisor.check(NEVER)).rejects.toMatchObject({ code: 'HOLD_UNSUPPORTED' });
      const never = `ConditionPathExists=!${join(manager.directory, 'hold')}`;
      await manager.install('etcd.service.d/later.conf', `[Unit]\n${never}\n`);
      await expect(supervisor.check(NEVER)).rejects.toMatchObject({
        code: 'HOLD_UNSUPPORTED',
        message: expect.stringContaining(`${never} prevents also the agent from starting etcd`) as unknown,
      });
    });

    test('a drop-in does not count before systemctl daemon-reload', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await manager.install('etcd.service.d/other.conf', '[Unit]\nDescription=etcd\n');
      const supervisor = await openOn(manager);
      await supervisor.start(NEVER);
      await writeFile(join(manager.directory, 'units/systemd/user/etcd.service.d/hold.conf'), '[Unit]\n');
      await expect(supervisor.check(NEVER)).rejects.toMatchObject({
        code: 'HOLD_UNSUPPORTED',
        message: expect.stringContaining('changed since') as unknown,
      });
    });

    test('a start that another condition prevents fails, although systemctl exits with 0', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await manager.install('etcd.service.d/other.conf', '[Unit]\nConditionPathExists=/no/such/file\n');
      const supervisor = await openOn(manager);
      await expect(supervisor.start(NEVER)).rejects.toMatchObject({
        code: 'ETCD_START_FAILED',
        message: expect.stringContaining('condition') as unknown,
      });
    });

    test('under a hold, the unit starts only with a permit, and its other conditions still apply', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await installHold(manager);
      const supervisor = await openOn(manager);
      await supervisor.hold('op-1', NEVER);
      const permit = new StartPermit(manager.runtimeDir);
      expect(await startedByHand(manager)).toBe(false);
      expect(await permit.during(() => startedByHand(manager))).toBe(true);
      await supervisor.stop(NEVER);
      expect(await startedByHand(manager)).toBe(false);

      await manager.install('etcd.service.d/other.conf', '[Unit]\nConditionPathExists=/no/such/file\n');
      expect(await permit.during(() => startedByHand(manager))).toBe(false);
    });

    test.each([
      ['a log inside the member directory', undefined],
      ['a WAL directory of its own', 'fast/wal'],
    ])('once the agent has seen data, the unit starts etcd only on complete data: %s', async (_, walName) => {
      await using manager = await startSystemdUser();
      const dataDir = join(manager.directory, 'etcd');
      const walDir = walName === undefined ? undefined : join(manager.directory, walName);
      const flags = walDir === undefined ? [] : ['--wal-dir', walDir];
      await installEtcd(manager, [...(await etcdCommand(dataDir)), ...flags]);
      await installHold(manager);
      const supervisor = await openOn(manager);
      await supervisor.check(NEVER);
      await supervisor.start(NEVER);
      await supervisor.stop(NEVER);

      const marks = marksOf(manager, walDir === undefined ? { dataDir } : { dataDir, walDir });
      await marks.recordData(MEMBER);
      await supervisor.start(NEVER);
      await supervisor.stop(NEVER);
      const wal = walDir ?? join(dataDir, 'member', 'wal');
      for (const lost of [join(dataDir, 'member'), wal]) {
        await rename(lost, `${lost}.away`);
        await expectRefused(manager, supervisor);
        // An empty directory remains, as after an unmount.
        await mkdir(lost);
        await expectRefused(manager, supervisor);
        expect(await readdir(lost)).toEqual([]);
        await rm(lost, { recursive: true });
        await rename(`${lost}.away`, lost);
      }

      await supervisor.fence({ by: 'op', since: '2026-11-24T00:00:00.000Z' }, NEVER);
      expect(await startedByHand(manager)).toBe(false);
      await supervisor.liftFence(NEVER);
      await supervisor.start(NEVER);
    });

    test('without data, the unit starts etcd only with a permit, and reports a refused start', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await installHold(manager);
      // Like an enabled unit. systemd forgets the last start of other units.
      await manager.install('basic.target.d/wants.conf', '[Unit]\nWants=etcd.service\n');
      const supervisor = await openOn(manager);
      expect(await supervisor.state(NEVER)).not.toHaveProperty('isStartRefused');
      const marks = marksOf(manager, { dataDir: join(manager.directory, 'etcd') });
      await marks.guardStart();
      await expectRefused(manager, supervisor);
      expect(await supervisor.state(NEVER)).toMatchObject({ state: 'stopped', isStartRefused: true });
      expect(await marks.evidenceOfData()).toBeUndefined();

      await marks.permitEmptyStart(true);
      await supervisor.start(NEVER);
      expect(await marks.recordData(MEMBER)).toBe(false);
      expect(await supervisor.state(NEVER)).not.toHaveProperty('isStartRefused');
      // The data exists now, so the permit is not needed any more.
      await supervisor.stop(NEVER);
      expect(await startedByHand(manager)).toBe(true);
      await marks.guardStart();
      expect(await marks.evidenceOfData()).toContain(MEMBER.memberId);
    });

    test('systemd does not restart etcd when its data is missing', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await installHold(manager);
      await manager.install('etcd.service.d/restart.conf', '[Service]\nRestart=always\nRestartSec=100ms\n');
      const supervisor = await openOn(manager);
      const dataDir = join(manager.directory, 'etcd');
      await supervisor.start(NEVER);
      await expect.poll(async () => (await supervisor.state(NEVER)).state, PATIENT).toBe('running');
      await marksOf(manager, { dataDir }).recordData(MEMBER);
      await rename(join(dataDir, 'member'), join(dataDir, 'member.away'));
      await execa(manager.systemctl, ['kill', '--signal=KILL', 'etcd.service']);
      await expect
        .poll(async () => (await supervisor.state(NEVER)).state, PATIENT)
        .toMatch(/^(stopped|failed)$/);
      const { stdout } = await execa(manager.journalctl, [
        '--unit=etcd.service',
        '--output=cat',
        '--no-pager',
      ]);
      expect(stdout.match(/asserts failed/g)).toHaveLength(1);
      expect(await readdir(dataDir)).toEqual(['member.away']);
    });

    test('many starts in a short time do not exhaust the start limit', async () => {
      await using manager = await startSystemdUser();
      await installRealEtcd(manager);
      await manager.install(
        'etcd.service.d/limit.conf',
        '[Unit]\nStartLimitBurst=2\nStartLimitIntervalSec=1h\n',
      );
      const supervisor = await openOn(manager);
      for (let round = 0; round < 4; round += 1) {
        await supervisor.start(NEVER);
        await supervisor.stop(NEVER);
      }
      expect(await supervisor.state(NEVER)).toMatchObject({ state: 'stopped' });
    });
  },
);
