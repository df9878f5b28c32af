import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { mkdir, readFile, rm, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { messageOf } from '../../src/base/errors/agent-error.ts';
import { pathExists } from '../../src/base/files/directories.ts';
import type * as CreateIdentity from '../../src/host/identity/create-identity.ts';
import type * as RecoveryFile from '../../src/host/identity/recovery-file.ts';
import { startLab, type LabCluster, type LabHost, type LabOptions } from '../../test/support/lab-cluster.ts';
import { until } from '../../test/support/until.ts';
import { buildRelease, importFrom, programIn } from './build-release.ts';
import { listCommands, listDocumented, listSharedFormats } from './list-interface.ts';
import { RECORDED_ROOT, recordedFilesOf, RELEASES, type ReleaseInterface } from './recorded-releases.ts';
import { namesIn, sectionsFor, untilLinked, useCluster, type Names, type Used } from './use-cluster.ts';
import { logSettings, useLog } from './use-log.ts';

// `npm run release:record -- COMMIT` builds that commit, uses it on real etcd, and keeps what it wrote and
// offered in test/releases/. The npm script runs it in namespaces: the files get a neutral host name, and no other etcd is visible.

interface Release {
  readonly checkout: string;
  readonly names: Names;
}

/**
 * `cluster/` is a cluster with a shared secret. `keys/` is a single host with its own key. `log/`
 * is a single host with the log and an included file.
 */
const KEPT = [
  'cluster/h1',
  'cluster/mesh-secret',
  'cluster/store',
  'keys/h1',
  'keys/store',
  'log',
  'age.key',
];
const NOT_KEPT = ['h1/etcd', '*.log', '*.sock', 'lock'];

async function offsiteSection(directory: string): Promise<Record<string, unknown>> {
  const encryptTo = [
    await identityToRecipient((await readFile(join(RECORDED_ROOT, 'age.key'), 'utf8')).trim()),
  ];
  return { offsite: { directory: { path: join(directory, 'store') }, encryptTo } };
}

async function optionsFor({ checkout, names }: Release, name: string): Promise<Omit<LabOptions, 'hosts'>> {
  const { hasOffsite } = names;
  const directory = join(RECORDED_ROOT, name);
  const offsite = hasOffsite ? await offsiteSection(directory) : {};
  const sections = sectionsFor(names);
  return {
    directory,
    program: () => programIn(checkout),
    // The lab's own settings for snapshots do not exist in every release.
    configure: (config) => ({
      ...config,
      ...sections,
      supervisor: { ...config['supervisor'], ...sections['supervisor'] },
      snapshots: { ...sections['snapshots'], ...(hasOffsite ? { copies: 0 } : {}), ...offsite },
    }),
  };
}

async function recordCluster(release: Release): Promise<Used['outputs']> {
  await using lab = await startLab({ ...(await optionsFor(release, 'cluster')), hosts: 3 });
  const host = lab.host(0);
  const { outputs, snapshot, operation } = await useCluster(lab, release.names);
  if (release.names.hasOffsite) await storeCopy(lab, host, snapshot);
  const { hash } = await lab.json<{ hash: string }>(host, 'restore', 'plan', '--undo', operation);
  await lab.json(host, 'restore', 'run', '--confirm', hash);
  await rejoin(lab, host);
  await runSchedules(lab, host);
  await untilLinked(lab);
  await lab.json(host, 'restore', 'plan', '--discard-current');
  await lab.stopAgent(host, 'SIGTERM');
  return outputs;
}

async function storeCopy(lab: LabCluster, host: LabHost, snapshot: string): Promise<void> {
  await lab.json(host, 'snapshot', 'push', snapshot);
  for (const where of [[], ['--offsite']])
    await lab.json(host, 'snapshot', 'pin', snapshot, '--reason', 'before the upgrade', ...where);
}

async function rejoin(lab: LabCluster, host: LabHost): Promise<void> {
  const { etcd } = await lab.json<{ etcd: { pid: number } }>(host, 'status');
  await rm(join(host.dataDir, 'member'), { recursive: true });
  process.kill(etcd.pid, 'SIGKILL');
  await until('a rejoin', async () => (await lab.json(host, 'member', 'rejoin', '--yes')) !== undefined);
}

/** Lets both schedules run once, so that their records have content. */
async function runSchedules(lab: LabCluster, host: LabHost): Promise<void> {
  const config = await readFile(host.configFile, 'utf8');
  const restartWith = async (text: string): Promise<void> => {
    await lab.stopAgent(host, 'SIGTERM');
    await writeFile(host.configFile, text);
    await lab.startAgent(host);
  };
  await restartWith(config.replaceAll('0 0 1 1 *', "'*/5 * * * * *'"));
  await until('a run of both schedules', async () => {
    const { stdout } = await execa('sh', ['-c', 'cat state/*schedule.json'], { cwd: host.directory });
    return stdout.match(/"done": [1-9]/g)?.length === 2;
  });
  await restartWith(config);
}

/** Does with the release's own code what `lifeboat init` does, which needs systemd. */
async function recordKeys(release: Release): Promise<void> {
  const identity = await importFrom<typeof CreateIdentity>(release.checkout, 'identity/create-identity.ts');
  const recovery = await importFrom<typeof RecoveryFile>(release.checkout, 'identity/recovery-file.ts');
  if (identity === undefined || recovery === undefined) return;
  const { configure, ...options } = await optionsFor(release, 'keys');
  await using lab = await startLab({
    ...options,
    hosts: 1,
    started: 0,
    configure: (config, host) => ({
      ...configure?.(config, host),
      mesh: { listen: config['mesh']?.['listen'] },
    }),
  });
  const host = lab.host(0);
  const stateDir = join(host.directory, 'state');
  await identity.createIdentity({ stateDir, name: host.name, url: `wss://127.0.0.1:${host.meshPort}` });
  await lab.startAgent(host);
  await lab.untilHealthy();
  await lab.ctl(host, 'put', 'one', 'value of one');
  const { manifest } = await lab.json<{ manifest: { id: string } }>(host, 'snapshot', 'save');
  await storeCopy(lab, host, manifest.id);
  await lab.json(host, ...release.names.testRestore, manifest.id);
  await lab.ask(host, 'mesh.invite', { replaceKey: false, requestedBy: 'operator' });
  // The agent marks the copy as booted at its next look at the store.
  await lab.stopAgent(host, 'SIGTERM');
  await lab.startAgent(host);
  await until('the mark', () =>
    pathExists(join(options.directory, 'store', 'snapshots', manifest.id, 'booted.json')),
  );
  await lab.stopAgent(host, 'SIGTERM');
  const agents = await readFile(join(stateDir, 'identity', 'agents.pem'), 'utf8');
  const text = recovery.recoveryText(host.name, await readFile(host.configFile, 'utf8'), agents);
  await writeFile(join(host.directory, 'recovery.yaml'), text, { mode: 0o600 });
}

async function recordLog(release: Release): Promise<Used['outputs']> {
  if (!release.names.hasLog) return {};
  const directory = join(RECORDED_ROOT, 'log');
  await mkdir(directory);
  const snapshots = { ...(await logSettings(directory)), ...(await offsiteSection(directory)) };
  const program = (): string => programIn(release.checkout);
  await using lab = await startLab({ directory, hosts: 1, program, overrides: () => ({ snapshots }) });
  const outputs = await useLog(lab, join(directory, 'store'));
  await lab.stopAgent(lab.host(0), 'SIGTERM');
  return outputs;
}

async function packFiles(archive: string): Promise<void> {
  const kept: string[] = [];
  for (const path of KEPT) if (await pathExists(join(RECORDED_ROOT, path))) kept.push(path);
  const flags = [
    '--sort=name',
    '--owner=0',
    '--group=0',
    '--numeric-owner',
    ...NOT_KEPT.map((name) => `--exclude=${name}`),
  ];
  await execa('tar', ['--create', '--gzip', '--file', archive, ...flags, ...kept], { cwd: RECORDED_ROOT });
}

async function record(revision: string): Promise<void> {
  const { stdout } = await execa('git', ['log', '-1', '--abbrev=7', '--format=%h %cI', revision, '--']);
  const [commit = '', committedAt = ''] = stdout.split(' ');
  const directory = join(RELEASES, commit);
  if (await pathExists(directory))
    throw new Error(`${commit} is recorded already. Recorded files never change`);
  const checkout = await buildRelease(commit);
  const commands = await listCommands(checkout);
  const release = { checkout, names: namesIn(commands) };
  await mkdir(RECORDED_ROOT, { mode: 0o700 });
  try {
    await writeFile(join(RECORDED_ROOT, 'age.key'), `${await generateX25519Identity()}\n`, { mode: 0o600 });
    const outputs = { ...(await recordCluster(release)), ...(await recordLog(release)) };
    await recordKeys(release);
    const shared = await listSharedFormats(checkout);
    const listed = { commit, committedAt, commands, ...(await listDocumented(checkout)), outputs };
    const offered: ReleaseInterface = shared === undefined ? listed : { ...listed, shared };
    await mkdir(directory, { recursive: true });
    await packFiles(recordedFilesOf(commit));
    await writeFile(join(directory, 'interface.json'), `${JSON.stringify(offered, undefined, 2)}\n`);
  } finally {
    await rm(RECORDED_ROOT, { recursive: true, force: true });
  }
  process.stdout.write(`recorded test/releases/${commit}\n`);
}

const [revision, ...others] = process.argv.slice(2);
if (revision === undefined || revision.startsWith('-') || others.length > 0) {
  process.stderr.write('usage: npm run release:record -- COMMIT\n');
  process.exitCode = 2;
} else {
  try {
    await record(revision);
  } catch (error) {
    const cause = error instanceof Error && error.cause !== undefined ? `: ${messageOf(error.cause)}` : '';
    process.stderr.write(`${messageOf(error)}${cause}\n`);
    process.exitCode = 1;
  }
}
