import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { AgentError } from '../../../src/base/errors/agent-error.ts';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import type { ControlParams } from '../../../src/formats/methods/control.ts';
import { typed, type Finished } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import {
  finishedView,
  sampleManifest,
  samplePlan,
  sampleStatus,
  sampleView,
} from '../../support/control-samples.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const manifest = sampleManifest();
const withProofs = { ...manifest, proofs: manifest.verifications };
const DECISIONS = { commit: 'commit', acceptance: 'accepted' } as const;
const withFormerDecisions = { ...DECISIONS, first: 'commit', second: 'accepted' };

function documentsOf({ stdout }: Finished): unknown[] {
  return stdout
    .trimEnd()
    .split('\n')
    .map((line): unknown => JSON.parse(line));
}

test.each([
  [['drill', 'run', '-o', 'json']],
  [['-o', 'json', 'drill', 'run', 'latest']],
  [['drill', '--output', 'json', 'run']],
])('%j tests a snapshot, and names the command on stderr', async (args) => {
  const served = { revision: 1, keyCount: 1, hash: 1 };
  await using agent = await startControlAgent({
    'snapshot.test-restore': () =>
      Promise.resolve({ manifest, etcdVersion: '3.4.23', served, readFrom: 'etcd', durationMs: 1 }),
  });
  const finished = await typed(args, { controlSocket: agent.socketPath });

  expect(finished).toMatchObject({
    exitCode: 0,
    stderr: 'warning: `drill run` is a former name: use `snapshot test-restore`\n',
  });
  expect(documentsOf(finished)).toMatchObject([{ manifest: withProofs }]);
});

test('`snapshot put-back` is `snapshot restore-keys`', async () => {
  expect(await typed(['snapshot', 'put-back', '--help'])).toEqual({
    ...(await typed(['snapshot', 'restore-keys', '--help'])),
    stderr: 'warning: `snapshot put-back` is a former name: use `snapshot restore-keys`\n',
  });
});

test('`drill` alone runs nothing, and shows the help of `snapshot`', async () => {
  const { exitCode, stderr } = await typed(['drill']);
  expect(exitCode).toBe(2);
  expect(stderr).toMatch(/^warning: .*use `snapshot test-restore`\nUsage: lifeboat snapshot /);
});

test.each([
  [['snapshot']],
  [['drill', 'list']],
  [['--socket', 'drill', 'run']],
  [['snapshot', 'get', 'drill', 'run']],
  [['snapshot', 'export', 'put-back']],
  [['restore', 'plan', '--', '--no-rehearsal']],
  [['snapshot', 'list', '--no-rehearsal']],
])('%j contains no former name', async (args) => {
  await using directory = await temporaryDirectory();
  const nothing = join(directory.path, 'nothing');
  const { exitCode, stderr } = await typed(args, { controlSocket: nothing, configFile: nothing });

  expect(exitCode).not.toBe(0);
  expect(stderr).not.toContain('former name');
});

test('`--no-rehearsal` skips the test restore, but stays text as the value of an option', async () => {
  const asked: ControlParams<'restore.plan'>[] = [];
  const testRestore = { action: 'skip', because: 'declined' } as const;
  await using agent = await startControlAgent({
    'restore.plan': (params) => {
      asked.push(params);
      return Promise.resolve(samplePlan({ decided: { testRestore } }));
    },
  });
  const plan = ['restore', 'plan', '-o', 'json', '--socket', agent.socketPath];
  const former = await typed([...plan, '--no-rehearsal']);
  await typed([...plan, '--no-test-restore']);
  const value = await typed([...plan, '--skip-hash-check', '--reason', '--no-rehearsal']);

  expect(former.stderr).toBe('warning: `--no-rehearsal` is a former name: use `--no-test-restore`\n');
  expect(documentsOf(former)).toMatchObject([{ decided: { testRestore, rehearsal: testRestore } }]);
  expect(asked[0]).toEqual({ ...asked[1], testRestore: false });
  expect(value.stderr).toBe('');
  expect(asked[2]?.testRestore).not.toBe(false);
  expect(JSON.stringify(asked[2])).toContain('"--no-rehearsal"');
});

test.each([[['--help']], [['snapshot', '--help']], [['restore', 'run', '--help']], [['completion', 'fish']]])(
  '%j shows no former name',
  async (args) => {
    const { exitCode, stdout } = await typed(args);
    expect(exitCode).toBe(0);
    expect(stdout).not.toMatch(/drill|put-back|rehearsal/);
  },
);

test('status, lists and each line of a followed restore have the former fields', async () => {
  const operations = [finishedView(DECISIONS)];
  const snapshots = { ...sampleStatus().snapshots, newestBooted: manifest };
  await using agent = await startControlAgent({
    status: () => Promise.resolve(sampleStatus({ snapshots, operations, testRestores: { running: true } })),
    'snapshot.list': () =>
      Promise.resolve({ directory: '/s', snapshots: [{ ...manifest, path: '/s/a' }], damaged: [] }),
    'restore.status': () => Promise.resolve({ operations }),
    'restore.watch': (_params, { onProgress }) => {
      onProgress({ phase: 'restoring', operation: sampleView({ commit: 'commit' }) });
      return Promise.resolve(finishedView(DECISIONS));
    },
  });
  const json = async (...words: string[]): Promise<unknown[]> =>
    documentsOf(await typed(['-o', 'json', ...words], { controlSocket: agent.socketPath }));

  expect(await json('status')).toMatchObject([
    {
      snapshots: { newestVerified: manifest, newestProved: withProofs, newestBooted: withProofs },
      drills: { running: true },
      operations: [withFormerDecisions],
    },
  ]);
  expect(await json('snapshot', 'list')).toMatchObject([{ snapshots: [withProofs] }]);
  expect(await json('restore', 'status')).toMatchObject([{ operations: [withFormerDecisions] }]);
  expect(await json('restore', 'watch')).toMatchObject([{ first: 'commit' }, withFormerDecisions]);
});

test('`config check` warns of a former section, and prints it under both names', async () => {
  await using directory = await temporaryDirectory();
  const configFile = join(directory.path, 'c.yaml');
  const section = { schedule: { cron: '20 3 * * 0' } };
  const etcd = {
    memberName: 'm1',
    endpoint: 'http://127.0.0.1:2379',
    peerUrls: ['http://127.0.0.1:2380'],
    dataDir: directory.path,
  };
  await writeFile(
    configFile,
    JSON.stringify({ drill: section, agent: { name: 'h1' }, etcd, supervisor: { kind: 'systemd' } }),
  );
  const finished = await typed(['config', 'check', '-o', 'json'], { configFile });

  expect(finished.stderr).toBe(
    `warning: ${configFile}:1:2 \`drill\` is a former name: use \`testRestore\`\n`,
  );
  expect(documentsOf(finished)).toMatchObject([{ config: { drill: section, testRestore: section } }]);
});

test('reads the former fields in the status of an agent that was not restarted', async () => {
  const { verifications: proofs, ...others } = manifest;
  const status = { ...sampleStatus(), snapshots: { directory: '/s', newestProved: { ...others, proofs } } };
  await using agent = await startControlAgent({ status: () => Promise.resolve(status) });
  const finished = await typed(['status', '-o', 'json'], { controlSocket: agent.socketPath });

  expect(documentsOf(finished)).toMatchObject([{ snapshots: { newestVerified: manifest } }]);
});

test.each<[ErrorCode, string, boolean]>([
  ['METHOD_UNKNOWN', 'unknown method: POST /v1/restore.plan', true],
  ['USAGE', 'restore.plan: params: Unrecognized key: "testRestore"', true],
  ['USAGE', 'restore.plan: params.path: Invalid input: expected string, received undefined', true],
  ['USAGE', 'restore.plan: params.without.0: Invalid string', false],
  ['METHOD_UNKNOWN', 'h2 does not know host.facts', false],
])('after %s "%s", the advice to restart the agent is %s', async (code, message, isAdvised) => {
  await using agent = await startControlAgent({
    'restore.plan': () => Promise.reject(new AgentError(code, message)),
  });
  const { stderr } = await typed(['restore', 'plan'], { controlSocket: agent.socketPath });

  expect(stderr).toContain(message);
  expect(stderr.includes('Restart it, so that it runs the installed release')).toBe(isAdvised);
});
