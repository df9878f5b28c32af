import { expect, test } from 'vitest';
import type { ParticipantReport } from '../../../../src/formats/recovery/messages.ts';
import { commandText, commandTexts } from '../../../../src/formats/status/next-command.ts';
import { commandsAfterRelease } from '../../../../src/health/advice/commands/commands-after-restore.ts';
import {
  openCoordinator,
  openTakeover,
  type CoordinatorEvent,
  type CoordinatorState,
} from '../../../../src/recovery/restore/protocol/coordinator-state.ts';
import { transitionCoordinator } from '../../../../src/recovery/restore/protocol/coordinator.ts';
import { nextCommands } from '../../../../src/recovery/restore/report/next-commands.ts';
import { OPERATION, samplePlan } from '../../../support/control-samples.ts';

const plan = samplePlan();
const epoch = { counter: 2, agent: 'h1' };
const failure = { code: 'OPERATION_RELEASED', message: 'root released it' };
const committed = { decided: { commit: 'commit' } } as const;

function report(number: number, more: Partial<ParticipantReport>): CoordinatorEvent {
  const journalId = `00000000-0000-4000-8000-00000000000${number}`;
  const bare = { operation: OPERATION, agent: `h${number}`, journalId, version: 1, epoch };
  return { type: 'report', report: { ...bare, phase: 'started', votes: {}, decided: {}, ...more } };
}

function released(agent: string): CoordinatorEvent {
  return { type: 'released', agent, failure };
}

function after(state: CoordinatorState, ...events: CoordinatorEvent[]): CoordinatorState {
  return events.reduce((current, event) => transitionCoordinator(current, event).state, state);
}

const first = openCoordinator(plan.decided, { counter: 1, agent: 'h1' }, 30_000);
const takenOver = openTakeover(plan.decided, epoch, 30_000);

test('a release before the decision aborts the operation, and counts as a vote for the abort', () => {
  const state = after(first, released('h2'));
  expect(state).toMatchObject({ phase: 'aborting', failure: { code: 'OPERATION_RELEASED' } });
  const vote = { commit: { decision: 'abort', epoch: { counter: 1, agent: 'h1' } } } as const;
  const voted = after(
    state,
    report(1, { epoch: { counter: 1, agent: 'h1' }, phase: 'prepared', votes: vote }),
  );
  expect(voted.ballot).toMatchObject({ decision: 'abort', decided: true });
});

test('after the decision, the coordinator continues without a released host, and runs the gate again', () => {
  const verifying = after(takenOver, report(1, committed), report(2, committed), report(3, committed));
  expect(verifying.phase).toBe('verifying');
  const { state, effects } = transitionCoordinator(verifying, released('h3'));
  expect(state).toMatchObject({ phase: 'verifying', without: ['h3'] });
  expect(effects.map(({ type }) => type)).toContain('run-gate');
  expect(transitionCoordinator(state, released('h3'))).toEqual({ state, effects: [] });
});

test('the coordinator does not accept a cluster without quorum, and offers to roll back', () => {
  const verifying = after(takenOver, report(1, committed), report(2, committed), report(3, committed));
  const state = after(verifying, released('h3'), released('h2'));
  expect(state).toMatchObject({ phase: 'verifying', without: ['h3'] });
  const commands = commandTexts(
    nextCommands({ phase: state.phase, plan, coordinator: state, noProgressMs: 60_000 }),
  );
  expect(commands).toContain(`lifeboat restore rollback ${OPERATION} --without h2`);
  expect(commands.at(-1)).toMatch(new RegExp(`^lifeboat restore release ${OPERATION} `));
});

test('a rollback does not wait for a released host', () => {
  const back = { decided: { commit: 'commit', acceptance: 'rollback' }, phase: 'rolled-back' } as const;
  const state = after(takenOver, report(1, back), report(2, back), released('h3'));
  expect(state.phase).toBe('rolled-back');
});

test('the commands after a release are those that the agent accepts', () => {
  const verbs = (host: Partial<Parameters<typeof commandsAfterRelease>[1]>) =>
    commandsAfterRelease(OPERATION, { isDone: true, left: [], ...host }).map((command) =>
      commandText({ ...command, note: undefined }),
    );
  const old = { path: '/data/member.before-X', holds: 'before' } as const;
  const oldWal = { path: '/wal/wal.before-X', holds: 'before' } as const;
  const missing = '/data/member';
  const elsewhere = ['lifeboat member rejoin', 'lifeboat restore plan'];
  expect(verbs({})).toEqual([]);
  expect(verbs({ left: [old] })).toEqual([`lifeboat restore clean ${OPERATION}`]);
  expect(verbs({ isDone: false })).toEqual([`lifeboat restore release ${OPERATION}`]);
  // The set-aside data can be the only data, so its removal is not suggested.
  expect(verbs({ missing, left: [old, oldWal] })).toEqual(elsewhere);
  expect(verbs({ missing, left: [old] })).toEqual([
    `cd /data && mv member.before-X member && lifeboat restore release ${OPERATION}`,
    ...elsewhere,
  ]);
});
