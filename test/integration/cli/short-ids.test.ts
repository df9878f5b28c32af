import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import type { ControlHandlers } from '../../../src/agent/http/control-handlers.ts';
import type { ControlMethod } from '../../../src/formats/methods/control.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';

const SNAPSHOT = '20261123T143000Z-h1-r1234-abc123';
const OTHER = '20261123T150000Z-h1-r1300-abc999';
const RESTORE = '20261123T150000Z-a1b2c3';

/** An agent that knows two snapshots and one restore, and notes what else it is asked. */
async function openAgent() {
  const asked: { readonly method: string; readonly params: unknown }[] = [];
  const note = (method: ControlMethod) => (params: unknown) => {
    asked.push({ method, params });
    return Promise.reject(new Error('only noted'));
  };
  const methods = [
    ...['snapshot.delete', 'snapshot.export', 'snapshot.fetch', 'snapshot.pin', 'snapshot.pin-offsite'],
    ...['snapshot.push', 'snapshot.test-restore', 'snapshot.verify', 'restore.plan', 'restore.undo.plan'],
    ...['restore.watch', 'restore.request', 'restore.release', 'restore.clean', 'member.unfence'],
  ] as ControlMethod[];
  const agent = await startControlAgent({
    ...(Object.fromEntries(methods.map((method) => [method, note(method)])) as Partial<ControlHandlers>),
    'ids.list': ({ of }) => Promise.resolve({ ids: of === 'operations' ? [RESTORE] : [SNAPSHOT, OTHER] }),
  });
  return { agent, asked };
}

test.each([
  ['snapshot delete', 'abc1', 'snapshot.delete', { id: SNAPSHOT }],
  ['snapshot export', `abc1 ${join(tmpdir(), 'never-written.db')}`, 'snapshot.export', { id: SNAPSHOT }],
  ['snapshot fetch', '20261123T14', 'snapshot.fetch', { id: SNAPSHOT }],
  ['snapshot pin --reason why', 'abc1', 'snapshot.pin', { id: SNAPSHOT }],
  ['snapshot pin --offsite --reason why', 'abc1', 'snapshot.pin-offsite', { id: SNAPSHOT }],
  ['snapshot unpin', 'abc1', 'snapshot.pin', { id: SNAPSHOT }],
  ['snapshot push', 'abc1', 'snapshot.push', { id: SNAPSHOT }],
  ['snapshot test-restore', 'abc1', 'snapshot.test-restore', { id: SNAPSHOT }],
  ['snapshot verify', 'abc1 abc9', 'snapshot.verify', { ids: [SNAPSHOT, OTHER] }],
  ['restore plan --snapshot', 'abc1', 'restore.plan', { source: { from: 'snapshot', id: SNAPSHOT } }],
  ['restore plan --undo', 'a1b2', 'restore.undo.plan', { operation: RESTORE }],
  ['restore watch', 'a1b2', 'restore.watch', { operation: RESTORE }],
  ['restore abort', 'a1b2', 'restore.request', { operation: RESTORE }],
  ['restore release --yes', '20261123T15', 'restore.release', { operation: RESTORE }],
  ['restore clean --yes', 'a1b2', 'restore.clean', { operation: RESTORE }],
  ['member unfence --yes', 'a1b2', 'member.unfence', { operation: RESTORE }],
])('`%s %s` sends the whole ID to the agent', async (command, id, method, params) => {
  const { agent, asked } = await openAgent();
  await using _ = agent;

  await typed([...`${command} ${id}`.split(' '), '--socket', agent.socketPath]);

  expect(asked).toEqual([{ method, params: expect.objectContaining(params) as unknown }]);
});

test('an ambiguous ID is refused with the matching ones, and an unknown one with the command that lists them', async () => {
  const { agent, asked } = await openAgent();
  await using _ = agent;
  const socket = ['--socket', agent.socketPath];

  expect(await typed(['snapshot', 'delete', '--force', '2026', ...socket])).toEqual({
    exitCode: 2,
    stdout: '',
    stderr: `error ID_AMBIGUOUS: "2026" can mean 2 IDs:\n  ${SNAPSHOT}\n  ${OTHER}\nhint: Nothing was changed. Type more characters, or the whole ID.\n`,
  });
  const unknown = [
    await typed(['snapshot', 'delete', 'ffff', ...socket]),
    await typed(['snapshot', 'fetch', 'ffff', ...socket]),
    await typed(['restore', 'plan', '--undo', 'ffff', ...socket]),
  ].map(({ stderr }) => stderr);
  expect(unknown).toEqual([
    expect.stringMatching(/^error SNAPSHOT_UNKNOWN: .*"ffff"[^]*`lifeboat snapshot list`/),
    expect.stringMatching(/^error SNAPSHOT_UNKNOWN: .*"ffff".*`lifeboat snapshot list --offsite`/),
    expect.stringMatching(/^error OPERATION_UNKNOWN: .*"ffff"[^]*`lifeboat restore status`/),
  ]);
  expect(asked).toEqual([]);
});

test.each(['snapshot delete', 'restore watch', 'snapshot inspect', 'snapshot verify'])(
  '`%s` does not call an ID unknown if it is only too short',
  async (command) => {
    const { agent } = await openAgent();
    await using _ = agent;

    expect(await typed([...command.split(' '), 'abc', '--socket', agent.socketPath])).toEqual({
      exitCode: 2,
      stdout: '',
      stderr:
        'error ID_AMBIGUOUS: "abc" is too short for an ID: type at least 4 characters\nhint: Nothing was changed. Type more characters, or the whole ID.\n',
    });
  },
);
