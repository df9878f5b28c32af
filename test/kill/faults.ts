import { execa } from 'execa';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import type { LabHost } from '../support/lab-cluster.ts';
import type { LaneScene } from './kill-lane.ts';
import { fill, makeRoom } from '../support/host/small-disk.ts';
import type { TcpProxy } from '../support/tcp-proxy.ts';
import { until } from '../support/until.ts';

export interface FaultScene {
  readonly scene: LaneScene;
  readonly victim: LabHost;
  /** Between h1 and h2, one for each direction. */
  readonly proxies: readonly TcpProxy[];
}

export interface Fault {
  /** The host whose agent is frozen at the point until the fault is active. */
  readonly victim: 'h1' | 'h2';
  readonly points: readonly string[];
  /** A directory of the victim that gets a separate small file system. */
  readonly smallDisk?: { readonly directory: 'state' | 'etcd'; readonly sizeMiB: number };
  /** Arguments in front of the victim's command line. */
  readonly launcher?: (host: LabHost) => readonly string[];
  readonly env?: (host: LabHost) => readonly string[];
  /** Keep the victim frozen until the other hosts have reacted. */
  readonly staysFrozen?: boolean;
  /** End the fault only after the other hosts have ended the operation without the victim. */
  readonly isForGood?: boolean;
  readonly start: (at: FaultScene) => Promise<void>;
  readonly end: (at: FaultScene) => Promise<void>;
}

/** One or more critical points in each phase. */
const PARTICIPANT_POINTS = [
  'after opened',
  'before preparing/fetch-snapshot/done',
  'before phase/prepared',
  'after phase/stopping',
  'before stopping/stop/done',
  'before phase/confirmed',
  'before vote/commit=commit',
  'after vote/commit=commit',
  'before decided/commit=commit+phase/committing',
  'after committing/set-aside-member/started',
  'before committing/install-member/done',
  'after committing/start/started',
  'after phase/started',
  'before vote/acceptance=accepted',
  'before decided/acceptance=accepted+phase/finishing',
  'before finishing/release-hold/done',
  'before phase/finished',
];
const COORDINATOR_POINTS = [
  'after opened',
  'after operation/prepared',
  'after operation/stopping',
  'after operation/stopped',
  'before proposed/commit=commit',
  'after proposed/commit=commit',
  'before decided/commit=commit+operation/committing',
  'after decided/commit=commit+operation/committing',
  'after operation/verifying',
  'before proposed/acceptance=accepted',
  'before decided/acceptance=accepted+operation/accepted',
  'after decided/acceptance=accepted+operation/accepted',
  'before operation/finished',
];

/**
 * Points at which the victim is lost for good. At some of them, the other hosts cannot continue
 * alone.
 */
const PARTICIPANT_LOST = [
  'before phase/prepared',
  'before stopping/stop/done',
  'before vote/commit=commit',
  'after committing/set-aside-member/started',
  'before vote/acceptance=accepted',
];
const COORDINATOR_LOST = [
  'after operation/stopping',
  'after proposed/commit=commit',
  'after decided/commit=commit+operation/committing',
  'after operation/verifying',
  'after decided/acceptance=accepted+operation/accepted',
];

const clockFile = (host: LabHost): string => join(host.directory, 'clock');
const LIBFAKETIME = '/usr/lib/x86_64-linux-gnu/faketime/libfaketime.so.1';

function clockJump(by: string): Fault {
  return {
    victim: 'h2',
    points: PARTICIPANT_POINTS,
    env: (host) => [
      `LD_PRELOAD=${LIBFAKETIME}`,
      `FAKETIME_TIMESTAMP_FILE=${clockFile(host)}`,
      'FAKETIME_NO_CACHE=1',
      'FAKETIME_DONT_FAKE_MONOTONIC=1',
    ],
    start: ({ victim }) => writeFile(clockFile(victim), by),
    end: () => Promise.resolve(),
  };
}

/** Stops the tracer of a host, by the host's directory. */
const endTracing = new Map<string, () => Promise<void>>();

/** Makes these system calls of the victim fail with EIO. */
function failingCalls(calls: string, victim: Fault['victim'], points: readonly string[]): Fault {
  return {
    victim,
    points,
    start: async ({ scene, victim: host }) => {
      const pid = scene.lab.agentPid(host);
      const log = join(host.directory, 'strace.log');
      const tracer = execa('strace', ['-f', '-o', log, '-p', `${pid}`, '-e', `inject=${calls}:error=EIO`], {
        reject: false,
      });
      endTracing.set(host.directory, async () => {
        tracer.kill('SIGINT');
        await tracer;
      });
      await until('strace is attached', async () =>
        (await execa('cat', [`/proc/${pid}/status`])).stdout.includes(`TracerPid:\t${tracer.pid ?? 0}`),
      );
    },
    end: async ({ victim: host }) => {
      await endTracing.get(host.directory)?.();
    },
  };
}

function fullDisk(directory: 'state' | 'etcd', sizeMiB: number): Fault {
  return {
    victim: 'h2',
    points: PARTICIPANT_POINTS,
    smallDisk: { directory, sizeMiB },
    start: ({ victim }) => fill(join(victim.directory, directory)),
    end: ({ victim }) => makeRoom(join(victim.directory, directory)),
  };
}

const nothing = (): Promise<void> => Promise.resolve();

const apart: Fault = {
  victim: 'h2',
  points: PARTICIPANT_POINTS,
  start: async ({ proxies }) => {
    for (const proxy of proxies) proxy.silence();
    await nothing();
  },
  end: async ({ proxies }) => {
    for (const proxy of proxies) proxy.resume();
    await nothing();
  },
};

export const FAULTS = {
  'participant frozen': {
    victim: 'h2',
    points: PARTICIPANT_POINTS,
    staysFrozen: true,
    start: nothing,
    end: nothing,
  },
  'coordinator frozen': {
    victim: 'h1',
    points: COORDINATOR_POINTS,
    staysFrozen: true,
    start: ({ scene }) => takeOverOnH2(scene),
    end: nothing,
  },
  'participant frozen for good': {
    victim: 'h2',
    points: PARTICIPANT_LOST,
    staysFrozen: true,
    isForGood: true,
    start: nothing,
    end: nothing,
  },
  'coordinator frozen for good': {
    victim: 'h1',
    points: COORDINATOR_LOST,
    staysFrozen: true,
    isForGood: true,
    start: nothing,
    end: nothing,
  },
  'h1 and h2 apart': apart,
  'h1 and h2 apart for good': { ...apart, points: PARTICIPANT_LOST, isForGood: true },
  'transfer stalls': {
    victim: 'h2',
    points: ['after preparing/fetch-snapshot/started'],
    start: async ({ proxies }) => {
      for (const proxy of proxies) proxy.silence(16_384);
      await nothing();
    },
    end: async ({ proxies }) => {
      for (const proxy of proxies) proxy.resume();
      await nothing();
    },
  },
  'state dir full': fullDisk('state', 24),
  'data dir full': fullDisk('etcd', 400),
  'journal not synced': failingCalls('fdatasync', 'h2', PARTICIPANT_POINTS),
  'journal of h1 not synced': failingCalls('fdatasync', 'h1', COORDINATOR_POINTS),
  'nothing synced': failingCalls('fsync', 'h2', PARTICIPANT_POINTS),
  'nothing written': failingCalls('pwrite64', 'h2', PARTICIPANT_POINTS),
  'clock an hour ahead': clockJump('+3600'),
  'clock an hour back': clockJump('-3600'),
} as const satisfies Record<string, Fault>;

export type FaultName = keyof typeof FAULTS;

/** Requests a takeover on h2, if h2 knows the operation and the operation has not ended. */
async function takeOverOnH2({ lab, hosts: [, h2] }: LaneScene): Promise<void> {
  const { operations } = await lab.ask(h2, 'restore.status', {});
  const open = operations.find(({ endedAt }) => endedAt === undefined);
  if (open === undefined) return;
  lab
    .ask(h2, 'restore.takeover', { operation: open.operation, requestedBy: 'test' })
    // Do not wait: the request follows the operation to its end, and that may need another command.
    .catch(() => undefined);
}
