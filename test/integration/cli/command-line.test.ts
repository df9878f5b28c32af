import { once } from 'node:events';
import { chmod, writeFile } from 'node:fs/promises';
import { createServer } from 'node:net';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import * as z from 'zod';
import { AgentError } from '../../../src/base/errors/agent-error.ts';
import type { ErrorCode } from '../../../src/base/errors/error-codes.ts';
import type { ControlParams } from '../../../src/formats/methods/control.ts';
import { operationView } from '../../../src/formats/recovery/operation-view.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import {
  finishedView,
  OPERATION,
  PLAN_HASH,
  sampleManifest,
  samplePlan,
  sampleStatus,
  sampleView,
} from '../../support/control-samples.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const errorDocument = z.strictObject({
  error: z.strictObject({
    code: z.string(),
    message: z.string(),
    hint: z.string(),
    details: z.record(z.string(), z.unknown()),
  }),
});

test('prints the status as text or as one JSON document', async () => {
  await using agent = await startControlAgent({ status: () => Promise.resolve(sampleStatus()) });
  const text = await typed(['status', '--socket', agent.socketPath]);
  const json = await typed(['status', '-o', 'json'], { controlSocket: agent.socketPath });

  expect(text).toMatchObject({
    exitCode: 0,
    stderr: '',
    stdout: expect.stringContaining('quorum    yes') as string,
  });
  expect(json).toMatchObject({ exitCode: 0, stderr: '' });
  expect(JSON.parse(json.stdout)).toMatchObject(sampleStatus());
});

test.each<[ErrorCode, number]>([
  ['ETCD_UNREACHABLE', 1],
  ['GUARD_QUORUM_ALIVE', 3],
  ['RESTORE_STUCK', 5],
])('prints %s from the agent with its hint and exit status %i', async (code, exitCode) => {
  await using agent = await startControlAgent({
    'restore.plan': () => Promise.reject(new AgentError(code, 'what was found', { details: { value: 7 } })),
  });
  const text = await typed(['restore', 'plan', '--socket', agent.socketPath]);
  const json = await typed(['-o', 'json', 'restore', 'plan', '--socket', agent.socketPath]);

  expect(text).toMatchObject({ exitCode, stdout: '' });
  expect(text.stderr).toMatch(new RegExp(`^error ${code}: what was found\nhint: .+\n$`));
  expect(json).toMatchObject({ exitCode, stderr: '' });
  expect(errorDocument.parse(JSON.parse(json.stdout)).error).toMatchObject({ code, details: { value: 7 } });
});

test.each([
  [['nonsense'], "unknown command 'nonsense'"],
  [['restore', 'plan', '--everything'], "unknown option '--everything'"],
  [['snapshot', 'export', 'only-an-id'], 'name a snapshot and a path'],
  [['snapshot', 'list', 'more'], 'too many arguments'],
  [['status', '-o', 'yaml'], "option '-o, --output <format>' argument 'yaml' is invalid"],
  [['restore', 'plan', '--skip-hash-check'], '--skip-hash-check and --reason must be used together'],
  [['restore', 'run'], 'cannot prompt without a terminal'],
  [['restore', 'run', '--confirm', PLAN_HASH, '--discard-current'], 'leave out --discard-current'],
  [['restore', 'run', '--confirm', '3f2a91c'], 'at least its first 8 characters'],
  [['restore', 'run', '--confirm', '3F2A91C4'], 'at least its first 8 characters'],
  [['snapshot', 'verify'], 'name the snapshots to verify, or use --all'],
])('rejects %o as invalid usage', async (args, message) => {
  const { exitCode, stderr, stdout } = await typed([...args, '--socket', '/nonexistent']);

  expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: '' });
  expect(stderr).toContain('error USAGE: ');
  expect(stderr).toContain(message);
});

test.each([[['snapshot', '--output=json', 'nonsense']], [['-o', 'json', 'restore']]])(
  'prints the error of %o as JSON',
  async (args) => {
    const { exitCode, stdout } = await typed(args);

    expect(exitCode).toBe(2);
    expect(errorDocument.parse(JSON.parse(stdout)).error.code).toBe('USAGE');
  },
);

test('a command group without a command prints its help, with exit status 2', async () => {
  const { exitCode, stdout, stderr } = await typed(['snapshot']);

  expect({ exitCode, stdout }).toEqual({ exitCode: 2, stdout: '' });
  expect(stderr).toContain('Usage: lifeboat snapshot');
  expect(stderr).not.toContain('error');
});

test('prints the help and the version', async () => {
  const help = await typed(['restore', 'run', '--help']);

  expect(help).toMatchObject({ exitCode: 0, stderr: '' });
  expect(help.stdout).toContain('--confirm <hash>');
  expect(await typed(['--version'])).toEqual({ exitCode: 0, stdout: '0.1.0\n', stderr: '' });
});

test('reports why the agent is unreachable, with exit status 6', async () => {
  await using directory = await temporaryDirectory();
  const path = join(directory.path, 'control.sock');
  const silent = createServer((socket) => {
    socket.destroy();
  }).listen(path);
  await once(silent, 'listening');
  await writeFile(`${path}.file`, '');
  const absent = await typed(['status', '--socket', `${path}.absent`]);
  const dead = await typed(['status', '--socket', `${path}.file`]);
  const rude = await typed(['status', '--socket', path]);
  silent.close();

  expect([absent.exitCode, dead.exitCode, rude.exitCode]).toEqual([6, 6, 6]);
  expect(absent.stderr).toContain(`there is no control socket at ${path}.absent`);
  expect(dead.stderr).toContain(`no agent listens on ${path}.file`);
  expect(rude.stderr).toContain(`the agent on ${path} closed the connection before it responded`);
});

test.skipIf(process.getuid?.() !== 0)(
  'reports missing permission for the socket, with exit status 6 (needs root)',
  async () => {
    await using agent = await startControlAgent({ status: () => Promise.resolve(sampleStatus()) });
    await chmod(join(agent.socketPath, '..'), 0o755);
    await chmod(agent.socketPath, 0o600);
    process.seteuid?.(65_534);
    const { exitCode, stderr } = await typed(['status', '--socket', agent.socketPath]).finally(() => {
      process.seteuid?.(0);
    });

    expect(exitCode).toBe(6);
    expect(stderr).toContain(`permission denied for the control socket ${agent.socketPath} (EACCES)`);
  },
);

test('rejects an unexpected result from another release', async () => {
  await using agent = await startControlAgent({ status: () => Promise.resolve({} as never) });
  const { exitCode, stderr } = await typed(['status', '--socket', agent.socketPath]);

  expect(exitCode).toBe(1);
  expect(stderr).toMatch(
    /^error PROTOCOL_MISMATCH: .*Restart it.*the result of status has an unexpected format: agent/,
  );
});

test('sends all options to the agent and prints the plan as valid JSON', async () => {
  const asked: ControlParams<'restore.plan'>[] = [];
  await using agent = await startControlAgent({
    'restore.plan': (params) => {
      asked.push(params);
      return Promise.resolve(samplePlan());
    },
  });
  const { stdout, exitCode } = await typed([
    ...['restore', 'plan', '--socket', agent.socketPath, '-o', 'json', '--file', 'backup.db'],
    ...['--skip-hash-check', '--reason', 'a copy', '--without', 'h2', 'h3', '--disarm-alarms'],
  ]);

  expect(exitCode).toBe(0);
  expect(JSON.parse(stdout)).toEqual(samplePlan());
  expect(asked).toEqual([
    {
      source: { from: 'file', path: '/somewhere/backup.db' },
      skipHashCheck: true,
      reason: 'a copy',
      without: ['h2', 'h3'],
      discardCurrent: false,
      allowForeign: false,
      disarmAlarms: true,
    },
  ]);
});

test('a plan ends with the command that runs it on the same agent', async () => {
  await using agent = await startControlAgent({ 'restore.plan': () => Promise.resolve(samplePlan()) });
  const { stdout } = await typed(['restore', 'plan', '--socket', agent.socketPath]);

  expect(stdout.trimEnd().split('\n').at(-1)).toBe(
    `  lifeboat --socket ${agent.socketPath} restore run --confirm ${samplePlan().hash}`,
  );
});

test('each advised command has the `--socket` and the `--config` that the operator gave', async () => {
  const command = 'lifeboat member rejoin';
  const plan = samplePlan();
  const proposals = [{ action: 'rejoin' as const, hosts: ['h1'], what: 'join', loss: 'nothing', command }];
  const steps = [{ what: 'Join', command }];
  const problems = [{ id: 'fork', severity: 'critical' as const, title: 'a', found: 'b', hosts: [], steps }];
  const fence = { state: 'superseded' as const, operations: [OPERATION], next: [`${command}  # now`] };
  const refusal = new AgentError('NO_SNAPSHOT', 'none', { details: { proposals: [`join. ${command}`] } });
  await using agent = await startControlAgent({
    status: () => Promise.resolve(sampleStatus({ fence, problems })),
    'restore.status': () => Promise.resolve({ operations: [finishedView({ next: [command] })] }),
    'restore.plan': ({ discardCurrent }) =>
      discardCurrent
        ? Promise.reject(refusal)
        : Promise.resolve({ ...plan, measured: { ...plan.measured, proposals } }),
  });
  for (const words of ['status', 'restore status', 'restore plan', 'restore plan --discard-current']) {
    const { stdout, stderr } = await typed([
      ...words.split(' '),
      '--socket',
      agent.socketPath,
      '--config',
      '/a b.yaml',
    ]);
    expect(stdout + stderr).toContain(
      `lifeboat --socket ${agent.socketPath} --config '/a b.yaml' member rejoin\n`,
    );
    expect(stdout + stderr).not.toContain(command);
  }
});

test('follows a restore as lines on stderr, or as one JSON document for each change', async () => {
  const asked: ControlParams<'restore.run'>[] = [];
  await using agent = await startControlAgent({
    'restore.run': (params, { onProgress }) => {
      asked.push(params);
      onProgress({ phase: 'preparing', operation: sampleView() });
      onProgress({ phase: 'stopping', operation: sampleView({ phase: 'stopping' }) });
      return Promise.resolve(finishedView());
    },
  });
  const run = ['restore', 'run', '--confirm', PLAN_HASH, '--socket', agent.socketPath];
  const text = await typed(run);
  const verbose = await typed([...run, '--verbose']);
  const json = await typed([...run, '-o', 'json']);

  expect(asked[0]).toEqual({ planHash: PLAN_HASH, requestedBy: 'operator@h1' });
  expect(text.stderr.replaceAll(/^\d\d:\d\d:\d\dZ /gm, '')).toBe(
    'preparing: each host prepares its data; no etcd is stopped yet\nstopping: stopping etcd on all hosts\nfinished\n',
  );
  expect(verbose.stderr.replaceAll(/^\d\d:\d\d:\d\dZ /gm, '')).toBe(
    'operation preparing\nh1 preparing\nh2 preparing\nh3 preparing\noperation stopping\noperation finished\nh1 finished\nh2 finished\nh3 finished\n',
  );
  expect(text.stdout).toContain(`${OPERATION}  finished`);
  expect(json.stderr).toBe('');
  const views = json.stdout
    .trimEnd()
    .split('\n')
    .map((line) => operationView.parse(JSON.parse(line)));
  expect(views.map((view) => view.phase)).toEqual(['preparing', 'stopping', 'finished']);
});

test('when the agent stops during a restore, prints only the commands that this phase allows', async () => {
  let closing: Promise<void> | undefined;
  await using agent = await startControlAgent({
    'restore.watch': async (_params, { onProgress, signal }) => {
      const next = [`lifeboat restore watch ${OPERATION}`];
      onProgress({ phase: 'committing', operation: sampleView({ phase: 'committing', next }) });
      setImmediate(() => {
        closing = agent.server.close();
      });
      await once(signal, 'abort');
      throw new AgentError('CANCELLED', 'no more');
    },
  });
  const { exitCode, stderr } = await typed(['restore', 'watch', OPERATION, '--socket', agent.socketPath]);
  await closing;

  expect(exitCode).toBe(6);
  expect(stderr).toContain(
    `Restore ${OPERATION} continues without this command (phase: committing).\nNext:\n  lifeboat --socket ${agent.socketPath} restore watch ${OPERATION}\nerror `,
  );
  expect(stderr).toContain('error AGENT_UNREACHABLE: the agent stopped during the request');
});

test('abort succeeds only if the restore was aborted', async () => {
  const phases = ['aborted', 'rolled-back', 'finished'] as const;
  let turn = 0;
  await using agent = await startControlAgent({
    'restore.request': () => Promise.resolve(sampleView({ phase: phases[turn++] ?? 'stuck' })),
  });
  const abort = async (): Promise<number> =>
    (await typed(['restore', 'abort', OPERATION, '--socket', agent.socketPath])).exitCode;

  expect([await abort(), await abort(), await abort()]).toEqual([0, 4, 1]);
});

test('a failed postSnapshot command sets the exit status, but the snapshot is stored', async () => {
  const failure = { code: 'POST_SNAPSHOT_FAILED', message: 'rsync ended with exit status 12' };
  await using agent = await startControlAgent({
    'snapshot.save': (_params, { onProgress }) => {
      onProgress({ phase: 'streaming', bytes: 1024, totalBytes: 2048 });
      return Promise.resolve({
        manifest: sampleManifest(),
        removed: [],
        postSnapshot: { ok: false, failure },
      });
    },
  });
  const { exitCode, stdout, stderr } = await typed(['snapshot', 'save', '--socket', agent.socketPath]);

  expect(exitCode).toBe(1);
  expect(stdout).toContain(`saved ${sampleManifest().id}`);
  expect(stderr).toMatch(/^\d\d:\d\d:\d\dZ streaming {2}1\.0 KiB \/ 2\.0 KiB {2}50%$/m);
  expect(stderr).toContain('error POST_SNAPSHOT_FAILED: rsync ended with exit status 12');
});

test('verify returns exit status 3 for a damaged snapshot', async () => {
  const failure = { code: 'SNAPSHOT_HASH_MISMATCH', message: 'SHA-256 is aa…, the manifest says bb…' };
  await using agent = await startControlAgent({
    'snapshot.verify': () =>
      Promise.resolve({
        verified: [
          { id: 'good', ok: true, grade: 'hashed' },
          { id: 'bad', ok: false, grade: 'failed', failure },
        ],
      }),
  });
  const { exitCode, stdout } = await typed(['snapshot', 'verify', '--all', '--socket', agent.socketPath]);

  expect(exitCode).toBe(3);
  expect(stdout).toBe(`valid   good  hashed\nFAILED  bad  failed  ${failure.message}\n`);
});

test('reports each error of a configuration, with exit status 2', async () => {
  await using directory = await temporaryDirectory();
  const file = join(directory.path, 'config.yaml');
  await writeFile(file, 'agent:\n  nmae: h1\n');
  const { exitCode, stderr } = await typed(['config', 'check', '--config', file]);

  expect(exitCode).toBe(2);
  expect(stderr).toContain('error CONFIG_INVALID: ');
  expect(stderr).toContain(`${file}:2:3 agent.nmae: unknown key`);
});

test('uses the socket from the file of --config', async () => {
  await using agent = await startControlAgent({ status: () => Promise.resolve(sampleStatus()) });
  const file = join(agent.socketPath, '..', 'config.yaml');
  await writeFile(
    file,
    [
      `agent: { name: h1, controlSocket: ${agent.socketPath} }`,
      'etcd:',
      '  { memberName: m1, endpoint: "http://127.0.0.1:2379", peerUrls: ["http://127.0.0.1:2380"], dataDir: /d }',
      'supervisor: { kind: systemd }',
      '',
    ].join('\n'),
  );
  const status = await typed(['status', '--config', file], { controlSocket: '/nonexistent' });
  const check = await typed(['config', 'check'], { configFile: file });

  expect(status).toMatchObject({ exitCode: 0, stderr: '' });
  expect(check).toMatchObject({ exitCode: 0, stdout: expect.stringContaining(`${file} is valid`) as string });
});
