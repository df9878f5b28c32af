import { expect, test } from 'vitest';
import { stageStates, trackOf } from '../../../../src/agent/page/operation-stages.ts';

const failure = { code: 'DISK_FULL', message: 'no space left' };

test('a host that works on a stage has finished those before it', () => {
  const host = { agent: 'h1', phase: 'committing', reachable: true } as const;
  const track = trackOf({ phase: 'committing', hosts: [host] });
  expect(track.stages).toEqual(['Prepare', 'Stop', 'Start', 'Check', 'Finish']);
  expect(stageStates(track, host)).toEqual(['done', 'done', 'active', 'waiting', 'waiting']);
  expect(stageStates(track, { ...host, failure })).toEqual(['done', 'done', 'failed', 'waiting', 'waiting']);
});

test('a host that waits for the others has no active stage', () => {
  const host = { agent: 'h1', phase: 'prepared', reachable: true } as const;
  const track = trackOf({ phase: 'preparing', hosts: [host] });
  expect(stageStates(track, host)).toEqual(['done', 'waiting', 'waiting', 'waiting', 'waiting']);
});

test('a rollback has stages of its own, also for hosts that have not begun with it', () => {
  const [late, back] = [
    { agent: 'h1', phase: 'started', reachable: true },
    { agent: 'h2', phase: 'rolled-back', reachable: true, failure },
  ] as const;
  const track = trackOf({ phase: 'stuck', hosts: [late, back] });
  expect(track.stages).toEqual(['Stop', 'Return to the old data']);
  expect(stageStates(track, late)).toEqual(['waiting', 'waiting']);
  expect(stageStates(track, back)).toEqual(['done', 'done']);
});
