import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import type { Clock } from '../../../src/base/time/clock.ts';
import { changesOf, openOperationDisplay } from '../../../src/cli/restore/operation-display.ts';
import { PhaseLines } from '../../../src/cli/restore/phase-lines.ts';
import type { OperationView } from '../../../src/formats/recovery/operation-view.ts';
import { finishedView, sampleView } from '../../support/control-samples.ts';
import { readWritten } from '../../support/etcd/read-written.ts';
import { until } from '../../support/until.ts';

const REFUSED = 'h2: 14 UNAVAILABLE: connect ECONNREFUSED 10.0.0.2:2379';
const PREPARING = '0 preparing: each host prepares its data; no etcd is stopped yet';
const VERIFYING = '0 verifying: checking the cluster';

/** Shows a view each second, and returns the lines with their seconds. */
function linesOf(seconds: number, viewAt: (second: number) => Partial<OperationView>): string[] {
  const lines = new PhaseLines();
  return Array.from({ length: seconds }, (_, second) =>
    lines.next(sampleView(viewAt(second)), second * 1000).map((line) => `${second} ${line}`),
  ).flat();
}

test('prints no step, and no problem that passes within seconds', () => {
  const steps = ['make-data-dir', 'fetch-snapshot', 'verify-snapshot', 'stage'];
  const lines = linesOf(12, (second) => {
    if (second >= 8) return { phase: 'verifying', gate: [REFUSED] };
    return { hosts: [{ agent: 'h2', reachable: second !== 3, step: steps[second >> 1] ?? '' }] };
  });

  expect(lines).toEqual([PREPARING, '8 verifying: checking the cluster']);
});

test('prints a problem of a member once it lasts, although its text changes', () => {
  const gateAt = (second: number) => [second < 3 ? REFUSED : `h2: catching up, at revision ${second} of 99`];

  expect(linesOf(40, (second) => ({ phase: 'verifying', gate: gateAt(second) }))).toEqual([
    VERIFYING,
    '5 h2: catching up, at revision 5 of 99',
    '35 h2: catching up, at revision 35 of 99',
  ]);
});

test('names a long step in plain words, and repeats it only with news', () => {
  const hostsAt = (second: number) => [
    { agent: 'h1', reachable: true, step: 'test-restore' },
    { agent: 'h2', reachable: true, step: 'fetch-snapshot', bytes: second * 2 ** 20, totalBytes: 2 ** 30 },
  ];

  expect(linesOf(40, (second) => ({ hosts: hostsAt(second) }))).toEqual([
    PREPARING,
    '5 h1: still running the test restore',
    '5 h2: still receiving the snapshot, 5.0 MiB / 1.0 GiB',
    '35 h2: still receiving the snapshot, 35.0 MiB / 1.0 GiB',
  ]);
});

test('prints each time that a host stays away, and each return', () => {
  const viewAt = (second: number) => ({ hosts: [{ agent: 'h3', reachable: second % 10 >= 7 }] });

  expect(linesOf(20, viewAt)).toEqual([
    PREPARING,
    '5 h3: the agent is unreachable',
    '7 h3: the agent is reachable again',
    '15 h3: the agent is unreachable',
    '17 h3: the agent is reachable again',
  ]);
});

test('names a host that the others wait for, before it counts as unreachable', () => {
  const hosts: OperationView['hosts'] = [
    { agent: 'h1', reachable: true, phase: 'started' },
    { agent: 'h2', reachable: true, phase: 'committing', step: 'install-member' },
    { agent: 'h3', reachable: true, phase: 'confirmed' },
  ];

  expect(linesOf(7, () => ({ phase: 'committing', hosts })).slice(1)).toEqual([
    '5 h2: still at the step install-member',
    '5 waiting for h3',
  ]);
});

test('a host that does not coordinate speaks only for itself', () => {
  const hosts: OperationView['hosts'] = [
    { agent: 'h1', reachable: true },
    { agent: 'h2', reachable: true, phase: 'prepared' },
  ];

  expect(
    linesOf(9, (second) => ({ role: 'participant', phase: second < 8 ? 'prepared' : 'stopping', hosts })),
  ).toEqual(['0 prepared on this host; only h1 shows all hosts', '8 stopping on this host']);
});

test('prints a failed step at once, and only once', () => {
  const hosts = [
    { agent: 'h2', reachable: true, failure: { code: 'NO_SPACE', message: 'the disk is full' } },
  ];

  expect(linesOf(9, (second) => (second === 0 ? {} : { phase: 'aborting', hosts }))).toEqual([
    PREPARING,
    '1 h2: NO_SPACE: the disk is full',
    '1 aborting: each host returns to its earlier state',
  ]);
});

test.each([false, true])(
  'a problem that lasts appears without a new message (terminal: %s)',
  async (isTTY) => {
    const stream = Object.assign(new PassThrough(), { isTTY, columns: 200 });
    let written = '';
    stream.on('data', (chunk: Buffer) => {
      written += chunk.toString();
    });
    let nowMs = 0;
    const clock: Clock = { now: () => nowMs, sleep: () => Promise.resolve() };
    const display = openOperationDisplay(stream, clock, { isVerbose: false });

    display.show(sampleView({ phase: 'verifying', gate: [REFUSED] }));
    await until('the phase', () => Promise.resolve(written.includes('verifying')));
    expect(written).not.toContain('ECONNREFUSED');
    nowMs = 5000;
    await until('the problem', () => Promise.resolve(written.includes(REFUSED)));
    display.show(finishedView());
    display.clear();
  },
);

test('--verbose prints one line for each change, but not for byte counts', () => {
  const first = sampleView();
  const moved = sampleView({
    phase: 'stopping',
    gate: ['waits for h3'],
    hosts: [
      { agent: 'h1', phase: 'preparing', reachable: true, bytes: 5 },
      { agent: 'h2', phase: 'prepared', reachable: true },
      { agent: 'h3', phase: 'preparing', reachable: false },
    ],
  });

  expect(changesOf(undefined, first)).toEqual([
    'operation preparing',
    'h1 preparing',
    'h2 preparing',
    'h3 preparing',
  ]);
  expect(changesOf(first, moved)).toEqual([
    'operation stopping',
    'h2 prepared',
    'h3 UNREACHABLE preparing',
    'gate waits for h3',
  ]);
  expect(changesOf(moved, moved)).toEqual([]);
});

test('--verbose prints byte counts with a change or every five seconds', () => {
  const stream = new PassThrough();
  let nowMs = Date.parse('2026-11-23T12:00:00Z');
  const clock: Clock = { now: () => nowMs, sleep: () => Promise.resolve() };
  const display = openOperationDisplay(stream, clock, { isVerbose: true });
  for (let second = 0; second < 7; second += 1) {
    const bytes = second * 2 ** 20;
    display.show(
      sampleView({
        hosts: [
          {
            agent: 'h2',
            phase: 'preparing',
            step: 'fetch-snapshot',
            reachable: true,
            bytes,
            totalBytes: 2 ** 30,
          },
        ],
      }),
    );
    nowMs += 1_000;
  }

  expect(readWritten(stream).split('\n')).toEqual([
    '12:00:00Z operation preparing',
    '12:00:00Z h2 preparing fetch-snapshot 0 B / 1.0 GiB',
    '12:00:05Z h2 preparing fetch-snapshot 5.0 MiB / 1.0 GiB',
    '',
  ]);
});
