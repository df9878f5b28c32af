import { expect, test } from 'vitest';
import { operationText } from '../../../../../src/cli/restore/operation-text.ts';
import type { JournalEntry } from '../../../../../src/formats/recovery/journal.ts';
import type { NextStartFacts, ParticipantReport } from '../../../../../src/formats/recovery/messages.ts';
import { commandTexts } from '../../../../../src/formats/status/next-command.ts';
import { foldApiServer } from '../../../../../src/recovery/restore/operation/api-server-record.ts';
import { generationOf } from '../../../../../src/recovery/restore/operation/expected-identity.ts';
import {
  kubernetesUndoWarnings,
  kubernetesWarnings,
  refuseReusedRevisions,
} from '../../../../../src/recovery/restore/plan/kubernetes.ts';
import { openCoordinator } from '../../../../../src/recovery/restore/protocol/coordinator-state.ts';
import { nextCommands } from '../../../../../src/recovery/restore/report/next-commands.ts';
import { viewOf } from '../../../../../src/recovery/restore/report/operation-view.ts';
import { samplePlan, sampleUndo } from '../../../../support/control-samples.ts';

const plan = samplePlan();
const agents = plan.decided.hosts.map(({ agent }) => agent);
const facts = [{ snapshots: [], generations: [], startedRevision: 500 }];
const raisedTo = (to: number) => ({ ...plan.decided, revisions: { action: 'bump' as const, by: 7, to } });
const kept = { ...plan.decided, revisions: { action: 'keep' as const } };
const startsWith = (more: Partial<NextStartFacts>) =>
  new Map(
    agents.map((agent) => [agent, { limits: {}, unresolvedUrls: [], credentialProblems: [], ...more }]),
  );
const STATIC_PODS = startsWith({ stopsControlPlane: true });

test.each([
  ['--no-bump-revision', kept],
  ['--bump-revision 7 stays below revision 500', raisedTo(500)],
])('static pods refuse a plan: %s', (text, decided) => {
  const refuse = () => {
    refuseReusedRevisions(decided, facts, STATIC_PODS);
  };
  expect(refuse).toThrow(expect.objectContaining({ code: 'GUARD_REVISION' }));
  expect(refuse).toThrow(text);
});

test('with static pods, the plan says that the control plane stops, and an undo that kubelets need a restart', () => {
  refuseReusedRevisions(raisedTo(501), facts, STATIC_PODS);
  expect(kubernetesWarnings(raisedTo(501), facts, STATIC_PODS)).toEqual([
    expect.stringContaining(`on ${agents.join(', ')} stop before etcd`),
  ]);
  expect(kubernetesUndoWarnings(plan.decided, STATIC_PODS).join()).toContain('systemctl restart kubelet');
});

test('with external etcd, the API servers are the task of the operator', () => {
  const external = startsWith({ apiServers: ['10.0.0.7'] });
  refuseReusedRevisions(kept, facts, external);
  expect(kubernetesWarnings(raisedTo(501), facts, external)).toEqual([
    expect.stringMatching(/10\.0\.0\.7.*your task/),
  ]);
  expect(kubernetesWarnings(kept, facts, external).join()).toContain('systemctl restart kubelet');
  expect(kubernetesWarnings(kept, facts, startsWith({}))).toEqual([]);
});

test('a finished undo names the restart of the kubelets first', () => {
  const [first] = commandTexts(
    nextCommands({ phase: 'finished', plan: sampleUndo(), hasControlPlane: true }),
  );
  expect(first).toMatch(/^systemctl restart kubelet/);
});

test('no undo is offered if the wiped hosts had only what a failing etcd left', () => {
  const offersUndo = (revisions: (number | undefined)[]) => {
    const hosts = agents.map((agent, index) => {
      return { agent, freeBytes: 0, neededBytes: 0, revision: revisions[index] };
    });
    const finished = { ...plan, measured: { ...plan.measured, hosts } };
    const place = { kind: 'newest', generation: generationOf(plan, plan.measured.at) } as const;
    return commandTexts(nextCommands({ phase: 'finished', plan: finished, place }))
      .join()
      .includes('restore undo');
  };
  expect([offersUndo([7, 7, 7]), offersUndo([7])]).toEqual([true, false]);
});

type Outcome = 'started' | 'done' | 'failed';

function step(name: string, outcome: Outcome, seconds: number, reason?: string): JournalEntry {
  const at = new Date(seconds * 1000).toISOString();
  return { type: 'step', at, step: name, outcome, ...(reason === undefined ? {} : { reason }) };
}

/** The view of a finished restore. The first host has these entries, and the others were ready at second 20. */
function viewAfter(...entries: JournalEntry[]) {
  const epoch = { counter: 1, agent: 'h1' };
  const usual = [step('hold', 'started', 11), step('await-api-server', 'done', 20)];
  const reports = plan.decided.hosts.map(({ agent, journalId }, index): ParticipantReport => ({
    operation: plan.decided.operation,
    agent,
    journalId,
    epoch,
    version: 1,
    phase: 'finished',
    votes: {},
    decided: {},
    apiServer: (index === 0 ? entries : usual).reduce(foldApiServer, {}),
  }));
  const [own] = reports;
  if (own === undefined) throw new Error('a plan without hosts');
  return viewOf({
    plan,
    own,
    openedAt: new Date(0).toISOString(),
    hooks: [],
    coordinatorSilentMs: 0,
    place: { kind: 'unknown' },
    coordinator: {
      ...openCoordinator(plan.decided, epoch, 1000),
      phase: 'finished',
      reports: Object.fromEntries(reports.map((report) => [report.agent, report])),
    },
  });
}

test('the downtime of the API lasts from the first hold until the last API server is ready', () => {
  const view = viewAfter(
    ...[step('hold', 'started', 10), step('hold', 'done', 12)],
    step('await-api-server', 'failed', 15, 'the agent is stopping'),
    ...[step('await-api-server', 'started', 17), step('await-api-server', 'done', 25)],
  );
  expect(view.apiDowntimeMs).toBe(15_000);
  expect(view.hosts.filter((host) => 'apiServerProblem' in host)).toEqual([]);
});

test('an API server that did not become ready is named, and no downtime is stated', () => {
  const view = viewAfter(step('hold', 'done', 10), step('await-api-server', 'failed', 200, 'informer-sync'));
  expect(view).not.toHaveProperty('apiDowntimeMs');
  const text = operationText(view, 0, { paint: (_style, plain) => plain, isVerbose: false }).join('\n');
  expect(text).toMatch(/did not become ready:\n.*h1: informer-sync/);
});

test('a dead controlPlaneEndpoint is named, and not blamed on the API server', () => {
  const view = viewAfter(
    step('await-api-server', 'done', 20),
    step('await-endpoint', 'failed', 80, 'refused'),
  );
  const text = operationText(view, 0, { paint: (_style, plain) => plain, isVerbose: false }).join('\n');
  expect(text).toMatch(/controlPlaneEndpoint did not answer:\n.*h1: refused/);
  expect(text).not.toContain('did not become ready');
});
