import { stripVTControlCharacters } from 'node:util';
import { expect, test } from 'vitest';
import type { ControlHandlers } from '../../../src/agent/http/control-handlers.ts';
import type { ControlMethod, ControlResult } from '../../../src/formats/methods/control.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import {
  OPERATION,
  PLAN_HASH,
  sampleManifest,
  sampleStatus,
  sampleView,
} from '../../support/control-samples.ts';
import { personAtTerminal } from '../../support/person-at-terminal.ts';

const { id } = sampleManifest();
const CLUSTER = 'cdf818194e3a8c32';

/** The three lines above the first question. */
function linesAbove(question: string, shown: string): string[] {
  const lines = stripVTControlCharacters(shown).split(/\r?\n/);
  const asked = lines.findIndex((line) => line.startsWith('◆') && line.includes(question));
  return lines
    .slice(0, asked)
    .filter((line) => line !== '' && line !== '│')
    .slice(-3);
}

const answering = <M extends ControlMethod>(
  method: M,
  result: ControlResult<M>,
): Partial<ControlHandlers> => ({
  [method]: () => Promise.resolve(result),
});

const pruned = (fate: 'kept' | 'removable'): ControlResult<'snapshot.prune'>['snapshots'][number] => {
  const { takenAt, kind, method, grade, revision, sizeBytes } = sampleManifest();
  return { id, takenAt, kind, method, grade, revision, sizeBytes, fate, reasons: [] };
};

const joinPlan: ControlResult<'member.plan'>['plan'] = {
  id: 'rejoin-20261123T150000Z',
  hash: PLAN_HASH,
  decided: {
    kind: 'rejoin',
    clusterId: CLUSTER,
    memberName: 'm1',
    peerUrls: ['https://10.0.0.1:2380'],
    remove: [],
    asLearner: false,
    voters: 3,
    through: ['h2', 'h3'],
  },
  setAside: [{ from: '/var/lib/etcd/member', to: '/var/lib/etcd/member.before-rejoin-20261123T150000Z' }],
};

const release: ControlResult<'restore.release'> = {
  release: {
    operation: OPERATION,
    kind: 'restore',
    left: [],
    etcd: 'starts',
    data: { path: '/var/lib/etcd/member', holds: 'before' },
  },
  hash: PLAN_HASH,
  next: [],
};

const setAside: ControlResult<'restore.clean'> = {
  olderThanMs: 1000,
  items: [
    {
      path: `/var/lib/etcd/member.before-${OPERATION}`,
      operation: OPERATION,
      kind: 'before',
      sizeBytes: 2 ** 30,
      since: '2026-11-23T15:00:00.000Z',
      fate: 'removable',
    },
  ],
};

// No handler changes anything: a change before the answer would be an internal error.
test.each<[args: string, question: string, handlers: Partial<ControlHandlers>, above: string[]]>([
  [
    'restore accept --without h3',
    'Continue?',
    answering('restore.status', { operations: [sampleView({ phase: 'stuck' })] }),
    [
      `action  Keep the new cluster of ${OPERATION}`,
      'hosts   h1, h2',
      'lost    nothing: the old data stays on every host',
    ],
  ],
  [
    'restore release',
    'Release this host?',
    answering('restore.release', release),
    [
      `action  Release this host from ${OPERATION}; etcd starts`,
      'hosts   h1 (this host)',
      'lost    nothing: no data is moved or deleted',
    ],
  ],
  [
    'restore clean',
    'Remove this data?',
    answering('restore.clean', setAside),
    [
      'action  Delete 1.0 GiB of old data',
      'hosts   h1 (this host)',
      `lost    the old data of ${OPERATION}, which an undo needs`,
    ],
  ],
  [
    'member rejoin',
    'Continue?',
    answering('member.plan', { plan: joinPlan }),
    [
      `action  Add member m1 to cluster ${CLUSTER} again, without data`,
      'hosts   h1 (this host)',
      'lost    nothing: its data is set aside',
    ],
  ],
  [
    'member start --new-cluster',
    'Start a new cluster?',
    answering('status', sampleStatus()),
    [
      'action  Start etcd without data, or keep the new cluster that it has founded',
      'hosts   h1 (this host)',
      'lost    if this host had data: all data, when an empty cluster replaces it',
    ],
  ],
  [
    `member unfence ${OPERATION}`,
    'Ignore this restore?',
    {},
    [
      `action  Ignore restore ${OPERATION}, and start etcd`,
      'hosts   h1 (this host)',
      'lost    nothing. If the restore did take place, clients get outdated data',
    ],
  ],
  [
    `snapshot delete ${id}`,
    'Delete this snapshot?',
    answering('snapshot.prune', { snapshots: [pruned('kept')] }),
    [
      `action  Delete ${id}`,
      'hosts   h1 (this host)',
      expect.stringMatching(/^lost {4}revision 1,234, 25\.0 MiB, .* ago$/) as string,
    ],
  ],
  [
    'snapshot prune',
    'Delete them?',
    answering('snapshot.prune', { snapshots: [pruned('removable')] }),
    [
      'action  Delete 1 snapshot, 25.0 MiB',
      'hosts   h1 (this host)',
      'lost    these snapshots, which no rule keeps',
    ],
  ],
])(
  '`%s` shows what happens, on which hosts, and what is lost, directly above its question',
  async (args, question, handlers, above) => {
    await using agent = await startControlAgent({ ...handlers, ...answering('agent.name', { agent: 'h1' }) });
    const person = personAtTerminal(
      question,
      () => Promise.resolve(),
      question.includes('hash') ? '\u0003' : 'n',
    );

    const { exitCode } = await typed([...args.split(' '), '--socket', agent.socketPath], {
      ...person,
      requestedBy: 'anna@etcd-prod-eu-1.example.com',
    });

    expect(linesAbove(question, person.shown())).toEqual(above);
    expect(above.filter((line) => line.length > 80)).toEqual([]);
    expect(person.complained()).toMatch(
      /^error CANCELLED: .+\nhint: Run the command again when you are ready\.\n$/m,
    );
    expect(exitCode).toBe(1);
  },
);

test('`restore clean` with an ID succeeds on a host that has no old data from this restore', async () => {
  const kept = setAside.items.map((item) => ({ ...item, operation: 'another', fate: 'kept' as const }));
  let items: typeof kept = [];
  await using agent = await startControlAgent({
    'restore.clean': () => Promise.resolve({ olderThanMs: 1000, items }),
  });
  const clean = async () => await typed(['restore', 'clean', OPERATION, '--socket', agent.socketPath]);
  const expected = {
    exitCode: 0,
    stdout: `nothing to remove: this host has no old data from ${OPERATION}\n`,
    stderr: '',
  };

  expect(await clean()).toEqual(expected);
  items = kept;
  expect(await clean()).toEqual(expected);
});

test.for(['\u0004', '\0', 'closed'])('the end of the input (%j) cancels a question', async (end) => {
  await using agent = await startControlAgent(answering('restore.clean', setAside));
  const meanwhile = (): Promise<void> => {
    if (end === 'closed') person.terminal.stdin.push(null);
    return Promise.resolve();
  };
  const person = personAtTerminal('◆', meanwhile, end === 'closed' ? '' : end);
  const { exitCode } = await typed(['restore', 'clean', OPERATION, '--socket', agent.socketPath], person);
  expect(person.complained()).toContain('error CANCELLED: the input ended without an answer');
  expect(exitCode).toBe(1);
});
