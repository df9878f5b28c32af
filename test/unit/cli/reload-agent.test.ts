import { expect, test } from 'vitest';
import { outcomeOfReload } from '../../../src/cli/host/reload-agent.ts';
import { typed } from '../../support/command-line.ts';

type Seen = Parameters<typeof outcomeOfReload>[0];

function outcome(answer: Seen['answer'], seconds: number, wasSilent = false): string {
  const found = outcomeOfReload({ answer, sentAtMs: 1000, waitedMs: seconds * 1000, wasSilent });
  return found === undefined ? 'waits' : `${found.exitStatus} ${found.message ?? ''}`;
}

test('only a reload that began after the signal counts', () => {
  expect(outcome({ beganAtMs: 999, state: 'applied' }, 1)).toBe('waits');
  expect(outcome({ beganAtMs: 999, state: 'refused' }, 1)).toBe('waits');
  expect(outcome({ beganAtMs: 1000, state: 'applied' }, 1)).toBe('0 ');
  expect(outcome({ beganAtMs: 1000, state: 'refused', problem: 'why' }, 1)).toMatch(/^1 .*: why$/);
});

test('a reload that waits for long work fails, and says that the agent applies it later', () => {
  const waiting = { beganAtMs: 1000, state: 'applying', waitsFor: 'a rejoin' } as const;
  expect(outcome(waiting, 59)).toBe('waits');
  expect(outcome(waiting, 60)).toMatch(/^1 .*not in force yet.*when a rejoin has ended/);
});

test('without an answer, the result is unknown', () => {
  expect(outcome('silent', 119)).toBe('waits');
  expect(outcome('silent', 120)).toMatch(/^1 .*has not confirmed/);
});

test('an agent of an earlier release gets time to close its socket and to open it again', () => {
  expect(outcome('earlier release', 1)).toBe('waits');
  expect(outcome('earlier release', 1, true)).toMatch(/^0 .*only its log tells/);
  expect(outcome('earlier release', 5)).toMatch(/^0 .*only its log tells/);
});

test.each(['0', 'x', '99999999'])('%s is no process, and gets no signal', async (pid) => {
  expect(await typed(['agent-reload', pid])).toMatchObject({
    exitCode: 2,
    stderr: expect.stringContaining('no process has the ID') as string,
  });
});
