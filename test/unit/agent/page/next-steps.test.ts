import { expect, test } from 'vitest';
import { levelOf } from '../../../../src/agent/page/level.ts';
import { nextSteps } from '../../../../src/agent/page/next-steps.ts';
import type { OperationView } from '../../../../src/formats/recovery/operation-view.ts';
import type { Proposal } from '../../../../src/formats/recovery/plan.ts';
import type { ClusterStatus } from '../../../../src/formats/status/cluster-status.ts';

const HEALTHY: ClusterStatus = {
  at: '2026-12-23T03:00:00Z',
  headline: 'The cluster works: 3 of 3 members serve.',
  offsite: 'No off-site copy is known.',
  quorum: 'yes',
  hosts: [],
  silent: [],
  timeline: [],
  proposals: [{ action: 'nothing', hosts: [], what: 'all members are running', loss: 'nothing' }],
};

const REJOIN: Proposal = {
  action: 'rejoin',
  hosts: ['h3'],
  what: 'add h3 to the running cluster',
  loss: 'nothing',
  command: 'lifeboat member rejoin  # on h3',
};

const RESTORE: OperationView = {
  operation: '20261223T031612Z-4f1c2a',
  role: 'coordinator',
  phase: 'committing',
  startedAt: '2026-12-23T03:00:00Z',
  hosts: [],
  gate: [],
  next: ['lifeboat restore watch 20261223T031612Z-4f1c2a'],
};
const TAKEOVER = 'lifeboat restore takeover 20261223T031612Z-4f1c2a';

test('a healthy cluster needs nothing', () => {
  expect(levelOf(HEALTHY)).toBe('ok');
  expect(nextSteps(HEALTHY)).toEqual([]);
});

test('nothing is green with a problem, or with a member that its agent could not ask', () => {
  const problem = { id: 'a-later-one', title: '', found: '', hosts: [], steps: [] };
  expect(levelOf({ ...HEALTHY, problems: [{ ...problem, severity: 'warning' }] })).toBe('warning');
  expect(levelOf({ ...HEALTHY, problems: [{ ...problem, severity: 'critical' }] })).toBe('down');
  expect(levelOf({ ...HEALTHY, hosts: [{ agent: 'h1', member: 'no answer' }] })).toBe('warning');
});

test('a command is separate from the host on which to run it', () => {
  const status = { ...HEALTHY, proposals: [REJOIN] };
  expect(levelOf(status)).toBe('warning');
  expect(nextSteps(status)).toEqual([
    { what: 'Add h3 to the running cluster', command: 'lifeboat member rejoin', note: 'On h3' },
  ]);
});

test('a restore hides what the stopped members would need, and asks for the operator only when it must', () => {
  const during = (operation: Partial<OperationView>): ClusterStatus => ({
    ...HEALTHY,
    quorum: 'no',
    proposals: [REJOIN],
    operation: { ...RESTORE, ...operation },
  });
  const running = during({});
  expect(levelOf(running)).toBe('busy');
  expect(nextSteps(running)).toEqual([]);
  const silent = during({ next: [`${TAKEOVER}  # the coordinator has been silent for 20 s`] });
  expect(nextSteps(silent)).toEqual([
    { command: TAKEOVER, note: 'The coordinator has been silent for 20 s' },
  ]);
  const ended = during({ phase: 'rolled-back', next: [] });
  expect(levelOf(ended)).toBe('down');
  expect(nextSteps(ended)).toHaveLength(1);
});
