import { once } from 'node:events';
import { PassThrough } from 'node:stream';
import { expect, test } from 'vitest';
import { openResponseLines } from '../../../../src/agent/http/response-lines.ts';
import type { Clock } from '../../../../src/base/time/clock.ts';
import type { ControlLine, Progress } from '../../../../src/formats/methods/control.ts';
import { sampleView } from '../../../support/control-samples.ts';
import { readWritten } from '../../../support/etcd/read-written.ts';

/** A clock that moves only when `advance` is called. */
function manualClock(): Clock & { advance(ms: number): Promise<void> } {
  let nowMs = 0;
  let wakeUp: (() => void) | undefined;
  return {
    now: () => nowMs,
    sleep: () =>
      new Promise((resolve) => {
        wakeUp = resolve;
      }),
    advance: async (ms) => {
      nowMs += ms;
      wakeUp?.();
      await Promise.resolve();
    },
  };
}

function linesOf(stream: PassThrough): ControlLine[] {
  const text = readWritten(stream);
  return text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as ControlLine);
}

function progressOf(lines: readonly ControlLine[]): Progress[] {
  return lines.flatMap((line) => (line.type === 'progress' ? [line.progress] : []));
}

test('sends plain progress at most ten times a second, and always sends the latest', async () => {
  const stream = new PassThrough();
  const clock = manualClock();
  const lines = openResponseLines(stream, clock);
  for (let bytes = 0; bytes < 50; bytes += 1) lines.progress({ phase: 'streaming', bytes });
  expect(progressOf(linesOf(stream)).map(({ bytes }) => bytes)).toEqual([0]);

  await clock.advance(100);
  expect(progressOf(linesOf(stream)).map(({ bytes }) => bytes)).toEqual([49]);
});

test('sends each change of an operation immediately', () => {
  const stream = new PassThrough();
  const lines = openResponseLines(stream, manualClock());
  for (const phase of ['preparing', 'prepared', 'stopping'] as const) {
    lines.progress({ phase, operation: sampleView({ phase }) });
  }

  expect(progressOf(linesOf(stream)).map(({ phase }) => phase)).toEqual([
    'preparing',
    'prepared',
    'stopping',
  ]);
});

test('keeps only the latest change for a slow client', async () => {
  const stream = new PassThrough({ highWaterMark: 64 });
  const lines = openResponseLines(stream, manualClock());
  for (let downtimeMs = 0; downtimeMs < 1000; downtimeMs += 1) {
    lines.progress({ phase: 'stopped', operation: sampleView({ downtimeMs }) });
  }
  expect(stream.readableLength + stream.writableLength).toBeLessThan(10_000);

  const drained = once(stream, 'drain');
  const sent = progressOf(linesOf(stream));
  await drained;
  sent.push(...progressOf(linesOf(stream)));
  expect(sent.at(-1)?.operation?.downtimeMs).toBe(999);
});

test('sends waiting changes before the result, and nothing after the result', async () => {
  const stream = new PassThrough({ highWaterMark: 64 });
  const lines = openResponseLines(stream, manualClock());
  lines.progress({ phase: 'stopped', operation: sampleView({ downtimeMs: 1 }) });
  lines.progress({ phase: 'stopped', operation: sampleView({ downtimeMs: 2 }) });
  lines.finish({ type: 'result', result: 'done' });
  lines.progress({ phase: 'too late' });

  const text = (await stream.toArray()).join('');
  const sent = text
    .split('\n')
    .filter((line) => line !== '')
    .map((line) => JSON.parse(line) as ControlLine);
  expect(progressOf(sent).map(({ operation }) => operation?.downtimeMs)).toEqual([1, 2]);
  expect(sent.at(-1)).toEqual({ type: 'result', result: 'done' });
  expect(sent).toHaveLength(3);
});
