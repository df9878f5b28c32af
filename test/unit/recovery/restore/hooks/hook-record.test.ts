import { expect, test } from 'vitest';
import type { JournalEntry, ParticipantPhase } from '../../../../../src/formats/recovery/journal.ts';
import {
  dueHooks,
  foldHooks,
  isPending,
  type HookRecord,
} from '../../../../../src/recovery/restore/hooks/hook-record.ts';

const at = '2026-11-23T15:00:00.000Z';
const failure = { code: 'NO_SPACE', message: 'no room' };
const configured = { preStop: 1, postRestore: 1, onFailure: 1 };

function due(entries: readonly JournalEntry[], phase: ParticipantPhase, records: readonly HookRecord[] = []) {
  return dueHooks(entries, { phase, records, configured, cause: undefined });
}

test.each<[JournalEntry, ParticipantPhase, string]>([
  [{ type: 'phase', at, phase: 'finished' }, 'finishing', 'finished'],
  [{ type: 'phase', at, phase: 'aborted' }, 'aborting', 'aborted'],
  [{ type: 'phase', at, phase: 'rolled-back' }, 'rolling-back', 'rolled-back'],
  [{ type: 'failure', at, failure }, 'rolling-back', 'stuck'],
  [{ type: 'operation', at, phase: 'stuck', failure }, 'started', 'stuck'],
])('each end of an operation makes a hook due: %o', (entry, phase, after) => {
  expect(due([entry], phase)).toMatchObject([{ type: 'hook', outcome: 'due', after }]);
});

test.each<[JournalEntry, ParticipantPhase]>([
  [{ type: 'phase', at, phase: 'aborting' }, 'prepared'],
  // On the coordinator's host, the end of the participant triggers the hook. Only `stuck` comes from
  // the operation.
  [{ type: 'operation', at, phase: 'aborted' }, 'aborting'],
  // An abort or a rollback follows, and triggers the hook.
  [{ type: 'failure', at, failure }, 'committing'],
])('no hook becomes due before the end: %o', (entry, phase) => {
  expect(due([entry], phase)).toEqual([]);
});

test('a hook that is not configured does not become due', () => {
  const host = {
    phase: 'aborting',
    records: [],
    cause: undefined,
    configured: { postRestore: 1 },
  } as const;
  expect(dueHooks([{ type: 'phase', at, phase: 'aborted' }], host)).toEqual([]);
});

test('a host that is stuck twice runs the hook once, and once more after the rollback', () => {
  const stuck: JournalEntry = { type: 'failure', at, failure };
  const first = due([stuck], 'rolling-back');
  const records = first.reduce(foldHooks, []);
  expect(due([{ type: 'operation', at, phase: 'stuck' }], 'rolling-back', records)).toEqual([]);
  expect(due([stuck, stuck], 'rolling-back')).toHaveLength(1);
  expect(due([{ type: 'phase', at, phase: 'rolled-back' }], 'rolling-back', records)).toHaveLength(1);
});

test('the cause comes from the coordinator, or else from the failure on this host', () => {
  const entry: JournalEntry = { type: 'failure', at, failure };
  expect(due([entry], 'aborting')).toMatchObject([{ cause: failure }]);
  const cause = { code: 'PRE_STOP_FAILED', message: 'h3: pre-stop: it said no' };
  const [hook] = dueHooks([entry], { phase: 'aborting', records: [], configured, cause });
  expect(hook?.cause).toEqual(cause);
  expect(due([{ type: 'phase', at, phase: 'finished' }], 'finishing')[0]).not.toHaveProperty('cause');
});

test('two ends of one operation have separate hook records with their own tries and outcome', () => {
  const entries: JournalEntry[] = [
    { type: 'step', at, step: 'pre-stop', outcome: 'started' },
    { type: 'step', at, step: 'pre-stop', outcome: 'done' },
    { type: 'hook', at, after: 'stuck', outcome: 'due', cause: failure },
    { type: 'hook', at, after: 'stuck', outcome: 'started' },
    { type: 'hook', at, after: 'rolled-back', outcome: 'due' },
    { type: 'hook', at, after: 'stuck', outcome: 'started' },
    { type: 'hook', at, after: 'stuck', outcome: 'failed', reason: 'no route' },
  ];
  const records = entries.reduce(foldHooks, []);
  expect(records).toEqual([
    { hook: 'preStop', state: 'done', tries: 1 },
    { hook: 'onFailure', after: 'stuck', state: 'failed', tries: 2, reason: 'no route', cause: failure },
    { hook: 'onFailure', after: 'rolled-back', state: 'due', tries: 0 },
  ]);
  expect(records.filter(isPending)).toMatchObject([{ after: 'rolled-back' }]);
});
