import { setImmediate } from 'node:timers/promises';
import { expect, test } from 'vitest';
import { ClusterWatch } from '../../../../src/agent/monitoring/cluster-watch.ts';
import type { Clock } from '../../../../src/base/time/clock.ts';
import type { OperationView } from '../../../../src/formats/recovery/operation-view.ts';
import type { ClusterStatus } from '../../../../src/formats/status/cluster-status.ts';
import { silentLog } from '../../../support/silent-log.ts';

/** Time passes only in `sleep`, which ends at once. */
function fastClock(): Clock {
  let nowMs = Date.parse('2026-12-23T18:00:00Z');
  return {
    now: () => nowMs,
    sleep: async (ms, signal) => {
      await setImmediate();
      signal?.throwIfAborted();
      nowMs += ms;
    },
  };
}

interface HostOptions {
  readonly phases?: readonly OperationView['phase'][];
}

function watchHost(fingerprintAt: (reading: number) => string, { phases = [] }: HostOptions = {}) {
  const read = { complete: 0, fingerprints: 0 };
  const clock = fastClock();
  const left = [...phases];
  const watch = new ClusterWatch({
    readStatus: () => {
      read.complete += 1;
      const at = new Date(clock.now()).toISOString();
      const hosts = [{ agent: 'h1', member: 'leader', revision: 1 }];
      return Promise.resolve({ at, hosts } as unknown as ClusterStatus);
    },
    readFingerprints: () => {
      read.fingerprints += 1;
      const hosts = [{ agent: 'h1', revision: read.fingerprints }];
      return Promise.resolve({ fingerprint: fingerprintAt(read.fingerprints), hosts });
    },
    readOperation: () => {
      const phase = left.shift();
      return Promise.resolve(
        phase === undefined ? undefined : ({ phase, hosts: [], next: [] } as unknown as OperationView),
      );
    },
    onOperation: (changed) => {
      if (left.length > 0) changed();
      return () => undefined;
    },
    clock,
    log: silentLog,
  });
  return { watch, read };
}

/** Returns the revisions that a viewer sees in `count` events. */
async function revisionsSeen(watch: ClusterWatch, count: number): Promise<(number | undefined)[]> {
  const revisions: (number | undefined)[] = [];
  let leave = (): void => undefined;
  await new Promise<void>((resolve) => {
    leave = watch.subscribe((data) => {
      revisions.push((JSON.parse(data) as ClusterStatus).hosts[0]?.revision);
      if (revisions.length === count) resolve();
    });
  });
  leave();
  return revisions;
}

test('while no host changes, only revisions are read', async () => {
  const { watch, read } = watchHost(() => 'same');
  expect(await revisionsSeen(watch, 20)).toEqual([1, ...Array.from({ length: 19 }, (_, index) => index + 2)]);
  expect(read.complete).toBe(1);
  await watch.close();
});

test('everything is read again after a change, and every five minutes', async () => {
  const changing = watchHost((reading) => (reading < 4 ? 'before' : 'after'));
  await revisionsSeen(changing.watch, 5);
  expect(changing.read.complete).toBe(2);
  await changing.watch.close();

  const idle = watchHost(() => 'same');
  await revisionsSeen(idle.watch, 62);
  expect(idle.read.complete).toBe(2);
  await idle.watch.close();
});

test('without viewers, nothing is read', async () => {
  const { watch, read } = watchHost(() => 'same');
  await revisionsSeen(watch, 3);
  await watch.close();
  const before = read.fingerprints;
  for (let turn = 0; turn < 10; turn += 1) await setImmediate();
  expect(read.fingerprints).toBe(before);
});

test('a restore is shown from its start to its end without a complete read', async () => {
  const phases = ['preparing', 'stopping', 'committing', 'verifying', 'accepted', 'finished'] as const;
  const { watch, read } = watchHost(() => 'same', { phases });
  const seen: [string | undefined, number][] = [];
  let leave = (): void => undefined;
  await new Promise<void>((resolve) => {
    leave = watch.subscribe((data) => {
      seen.push([(JSON.parse(data) as ClusterStatus).operation?.phase, read.complete]);
      if (read.complete === 2) resolve();
    });
  });
  leave();
  await watch.close();
  expect(seen).toEqual([[undefined, 1], ...phases.slice(0, -1).map((phase) => [phase, 1]), [undefined, 2]]);
});
