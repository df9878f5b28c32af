import { fstatSync } from 'node:fs';
import { expect, test } from 'vitest';
import { AgentError } from '../../../../src/base/errors/agent-error.ts';
import { createLogger, isJournal, type LogLevel } from '../../../../src/base/log/logger.ts';

test('each line is a JSON object with level, time, name, fields and message', () => {
  const { log, lines } = captured('info');
  log.with({ component: 'mesh' }).info({ peer: 'host2', at: new Date(0) }, 'link is up');
  expect(lines()).toEqual([
    {
      level: 'info',
      time: expect.stringMatching(/^\d{4}-.*Z$/) as string,
      name: 'host1',
      component: 'mesh',
      peer: 'host2',
      at: '1970-01-01T00:00:00.000Z',
      message: 'link is up',
    },
  ]);
});

test('omits lines below the log level', () => {
  const { log, lines } = captured('warn');
  log.debug({}, 'a');
  log.info({}, 'b');
  log.warn({}, 'c');
  log.error({}, 'd');
  expect(lines().map((line) => line['message'])).toEqual(['c', 'd']);
});

test('redacts secrets at any depth, but not the paths of their files', () => {
  const { log, lines, text } = captured('info');
  log.info(
    {
      password: 'hunter2',
      nested: [{ apiToken: 'hunter2', secretFile: '/etc/secret', authorization: 'hunter2' }],
      err: new AgentError('PEER_REFUSED', 'no', { details: { clientSecret: 'hunter2', peer: 'host2' } }),
    },
    'hello',
  );
  expect(text()).not.toContain('hunter2');
  expect(lines()[0]).toMatchObject({
    password: '[redacted]',
    nested: [{ apiToken: '[redacted]', secretFile: '/etc/secret' }],
    err: { details: { clientSecret: '[redacted]', peer: 'host2' } },
  });
});

test('logs an error with its code, its hint and all causes', () => {
  const { log, lines } = captured('info');
  const root = Object.assign(new Error('no space left'), { code: 'ENOSPC' });
  const wrapped = new AgentError('NO_SPACE', 'the disk is full', { cause: root, details: { path: '/x' } });
  log.error({ err: new AgentError('RESTORE_STEP_FAILED', 'swap: it failed', { cause: wrapped }) }, 'failed');
  expect(lines()[0]?.['err']).toMatchObject({
    type: 'AgentError',
    code: 'RESTORE_STEP_FAILED',
    message: 'swap: it failed',
    hint: expect.stringContaining('lifeboat restore status') as string,
    retryable: false,
    cause: {
      code: 'NO_SPACE',
      details: { path: '/x' },
      cause: { type: 'Error', code: 'ENOSPC', message: 'no space left', stack: expect.any(String) as string },
    },
  });
});

test('logs all errors of an AggregateError', () => {
  const { log, lines } = captured('info');
  log.error({ err: new AggregateError([new Error('one'), new AgentError('TIMED_OUT', 'two')], 'both') }, 'x');
  expect(lines()[0]?.['err']).toMatchObject({
    message: 'both',
    errors: [{ message: 'one' }, { code: 'TIMED_OUT', message: 'two' }],
  });
});

test('limits the size of a line', () => {
  const { log, lines } = captured('info');
  const circle: Record<string, unknown> = {};
  circle['self'] = circle;
  const cause = new Error('its own cause');
  cause.cause = cause;
  log.info({ circle, err: cause, big: 'x'.repeat(100_000), many: Array(5000).fill(1) }, 'x');
  expect(JSON.stringify(lines()[0]).length).toBeLessThan(50_000);
});

test('converts values that JSON does not support', () => {
  const { log, lines } = captured('info');
  log.info(
    {
      revision: 9_007_199_254_740_993n,
      bytes: Buffer.alloc(7),
      names: new Set(['a']),
      invalid: new Date(NaN),
    },
    'x',
  );
  expect(lines()[0]).toMatchObject({
    revision: '9007199254740993',
    bytes: '7 bytes',
    names: ['a'],
    invalid: 'invalid date',
  });
});

test('for journald, each line begins with its priority, and the rest is JSON', () => {
  const written: string[] = [];
  const sink = { write: (line: string) => void written.push(line) };
  const log = createLogger({ level: 'debug', name: 'host1', hasPriorities: true, sink });
  for (const level of ['debug', 'info', 'warn', 'error'] as const) log[level]({}, 'two\nlines');
  expect(written.map((line) => line.slice(0, 3))).toEqual(['<7>', '<6>', '<4>', '<3>']);
  for (const line of written) expect(JSON.parse(line.slice(3))).toMatchObject({ message: 'two\nlines' });
});

test('stderr is the journal only if the variable names its device and inode', () => {
  const { dev, ino } = fstatSync(2, { bigint: true });
  expect([`${dev}:${ino}`, `${dev}:${ino + 1n}`, undefined].map(isJournal)).toEqual([true, false, false]);
});

function captured(level: LogLevel): {
  log: ReturnType<typeof createLogger>;
  text: () => string;
  lines: () => Record<string, unknown>[];
} {
  let written = '';
  const log = createLogger({
    level,
    name: 'host1',
    sink: {
      write: (line) => {
        written += line;
      },
    },
  });
  const lines = (): Record<string, unknown>[] =>
    written
      .split('\n')
      .filter((line) => line !== '')
      .map((line) => JSON.parse(line) as Record<string, unknown>);
  return { log, text: () => written, lines };
}
