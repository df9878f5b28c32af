import { execa } from 'execa';
import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd } from '../../../../src/etcd/client/client.ts';
import type { GateFacts } from '../../../../src/formats/recovery/messages.ts';
import { findFailedCheck } from '../../../../src/recovery/restore/gate/gate-verdict.ts';
import { probeMember } from '../../../../src/recovery/restore/gate/probe-gate.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';

const never = new AbortController().signal;
const SYNC_MS = 700;

const tracing = await execa('strace', ['-o', '/dev/null', 'true'], { reject: false });
const why = tracing.exitCode === 0 ? '' : ' (skipped: strace does not work here)';

test.skipIf(why !== '')(
  `a member whose syncs take longer than a request passes the checks, if the gate has the time${why}`,
  async () => {
    await using member = await startEtcd({ flags: ['--unsafe-no-fsync=false'] });
    const etcd = connectEtcd({ endpoint: member.endpoint, requestTimeoutMs: SYNC_MS - 200 });
    const alarms = { action: 'tolerate' as const, carried: [] };
    const probe = async (withinMs: number): Promise<GateFacts> => {
      const seen: GateFacts = { agent: 'h1', process: 'running' };
      await probeMember({ etcd, alarms, clock: systemClock }, { disarm: false, withinMs }, seen, never);
      return seen;
    };
    const delay = `inject=fdatasync:delay_enter=${SYNC_MS}ms`;
    const tracer = execa(
      'strace',
      ['-f', '-o', '/dev/null', '-e', 'trace=fdatasync', '-e', delay, '-p', `${member.pid}`],
      { reject: false },
    );
    try {
      const patient = { timeout: 60_000 };
      await expect
        .poll(() => readFile(`/proc/${member.pid}/status`, 'utf8'), patient)
        .toMatch(/TracerPid:\t[1-9]/);
      // The status has the short timeout, which a busy machine can miss. The gate asks again, too.
      await expect
        .poll(() => probe(SYNC_MS), patient)
        .toMatchObject({ leaderId: expect.any(String) as string, problem: { code: 'ETCD_TIMEOUT' } });
      await expect.poll(async () => findFailedCheck(alarms, await probe(60_000)), patient).toBeUndefined();
    } finally {
      tracer.kill('SIGINT');
      await tracer;
      etcd.close();
    }
  },
);
