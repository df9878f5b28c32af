import { describe, expect, test } from 'vitest';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';
import {
  checkLook,
  checkNothingLost,
  checkPlannedLoss,
  checkRestoreEnd,
  checkRevisions,
  greenViews,
  type Look,
  type PlanOutcome,
  type RestoreEnd,
  type Revisions,
  type Violation,
} from '../checks.ts';

type Row<T> = readonly [name: string, change: Partial<T>, violated: readonly number[]];

function numbers(violations: readonly Violation[]): number[] {
  return violations.map(({ check }) => check);
}

describe('the end of a restore', () => {
  const good: RestoreEnd = {
    discardsCurrent: false,
    tookWrites: false,
    hasStopped: true,
    phase: 'finished',
    hasObstacle: false,
  };
  test.each<Row<RestoreEnd>>([
    ['a dead cluster may be restored', {}, []],
    ['a working cluster must not be stopped', { tookWrites: true }, [1]],
    ['--discard-current allows it', { tookWrites: true, discardsCurrent: true }, []],
    ['both checks can fail at once', { tookWrites: true, phase: 'stuck' }, [1, 3]],
    [
      'an obstacle does not excuse a failure after the stop',
      { phase: 'rolled-back', hasObstacle: true },
      [3],
    ],
    ['an obstacle excuses an abort', { phase: 'aborted', hasStopped: false, hasObstacle: true }, []],
    ['the printed command must be accepted', { phase: 'refused', hasStopped: false }, [3]],
  ])('%s', (_, change, violated) => {
    expect(numbers(checkRestoreEnd({ ...good, ...change }))).toEqual(violated);
  });
});

describe('the loss in a plan', () => {
  const saying = (line: string): string => `Restore plan\n\nloses   ${line}\nchecks  unknown`;
  const exact = { lostRevisions: 5, lostAtMost: 5, warnings: [] };
  const good: PlanOutcome = {
    measured: exact,
    text: saying('5 revisions'),
    truth: { atLeast: 5, atMost: 5 },
    isAccessLost: false,
    hadQuorum: false,
    areAllLogsReadable: false,
  };
  const bound = {
    measured: { lostRevisions: 3, lossUnknown: 'h3 is off', warnings: [] },
    text: saying('At least 3 revisions'),
  };
  const until = (atMs: number) => ({
    measured: { lossUnknown: 'h3 is off', completeUntil: new Date(atMs).toISOString(), warnings: [] },
    text: saying('nothing written before then. Later writes are unknown, and can be lost'),
    truth: { atLeast: 1, atMost: 1, firstMs: 1000 },
  });
  const range = { measured: { ...exact, lostAtMost: 6 }, areAllLogsReadable: true };
  const warned = { isAccessLost: true, measured: { ...exact, warnings: ['Changes of users are lost.'] } };
  test.each<Row<PlanOutcome>>([
    ['a true number passes', { areAllLogsReadable: true }, []],
    ['a write without an answer can count', { truth: { atLeast: 4, atMost: 5 } }, []],
    ['the number must not be too low', { truth: { atLeast: 6, atMost: 6 } }, [2]],
    ['the number must not be too high', { truth: { atLeast: 4, atMost: 4 } }, [2]],
    ['a lower bound passes', bound, []],
    ['a lower bound must be called one', { ...bound, text: saying('3 revisions') }, [2]],
    ['readable logs need an exact loss', { ...bound, areAllLogsReadable: true }, [2]],
    ['a later write can be lost', until(999), []],
    ['no write before the stated time may be lost', until(1001), [2]],
    ['a range is not exact', range, [2]],
    ['a write without an answer allows a range', { ...range, truth: { atLeast: 5, atMost: 6 } }, []],
    ['lost users need a warning', { isAccessLost: true }, [2]],
    ['a working cluster shows them, too', { ...bound, isAccessLost: true, hadQuorum: true }, [2]],
    ['a warning about users passes', warned, []],
    [
      'the text must not contradict the warning',
      { ...warned, text: saying('nothing: the snapshot has all writes') },
      [2],
    ],
  ])('%s', (_, change, violated) => {
    expect(numbers(checkPlannedLoss({ ...good, ...change }))).toEqual(violated);
  });

  test('a repair must keep all acknowledged writes and all users', () => {
    expect(checkNothingLost({ atLeast: 0, atMost: 2 }, false)).toEqual([]);
    expect(numbers(checkNothingLost({ atLeast: 1, atMost: 1 }, true))).toEqual([2, 2]);
  });
});

describe('revisions', () => {
  const good: Revisions = { seen: 1_000_000_020, now: 2_000_000_020, hasRecords: true, warnings: [] };
  const warnings = ['Clients may have seen higher revisions.'];
  test.each<Row<Revisions>>([
    ['one step passes', {}, []],
    ['a revision must not be used again', { now: 1_000_000_019 }, [4]],
    ['a warning does not excuse it while there are records', { now: 5, warnings }, [4]],
    ['lost records need a warning', { now: 5, hasRecords: false }, [4]],
    ['lost records and a warning pass', { now: 5, hasRecords: false, warnings }, []],
    ['the revision must not double', { now: 3_000_000_020 }, [4]],
  ])('%s', (_, change, violated) => {
    expect(numbers(checkRevisions({ ...good, ...change }))).toEqual(violated);
  });
});

describe('the status', () => {
  const good: Look = {
    green: ['the page'],
    takesWrites: true,
    revisions: [7, 7],
    isReady: true,
    shouldBeReady: true,
  };
  test.each<Row<Look>>([
    ['a working cluster may be green', {}, []],
    ['green needs a write that succeeds', { takesWrites: false }, [5]],
    [
      'a dead cluster may be red and ready',
      { green: [], takesWrites: false, revisions: [undefined, undefined] },
      [],
    ],
    ['the product must not write', { revisions: [7, 8] }, [5]],
    ['/readyz must not follow the health of etcd', { isReady: false }, [5]],
    ['/readyz must notice a missing agent', { shouldBeReady: false }, [5]],
  ])('%s', (_, change, violated) => {
    expect(numbers(checkLook({ ...good, ...change }))).toEqual(violated);
  });

  test('a cluster that works is green in both views, and one without quorum in none', () => {
    const rest = { at: '', offsite: '', hosts: [], timeline: [], silent: [], proposals: [] };
    const works: ClusterStatus = {
      ...rest,
      headline: 'The cluster works: 1 of 1 member serves.',
      quorum: 'yes',
    };
    const down: ClusterStatus = { ...rest, headline: 'The cluster has no quorum.', quorum: 'no' };
    expect(greenViews(works, works)).toEqual(['status --all', 'the page']);
    expect(greenViews(down, down)).toEqual([]);
    const local = {
      ...works,
      problems: [
        { id: 'no-offsite-copy', severity: 'warning' as const, title: '', found: '', hosts: [], steps: [] },
      ],
    };
    expect(greenViews(local, local)).toEqual(['status --all', 'the page']);
  });
});
