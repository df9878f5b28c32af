import { etcdReserveBytes } from '../../backup/catalog/retention/etcd-reserve.ts';
import { chooseSaveMethod } from '../../backup/take/save-method.ts';
import { freeSpaceBytes, isSameFileSystem } from '../../base/disks/free-space.ts';
import { AgentError, systemCodeOf } from '../../base/errors/agent-error.ts';
import { sizeOf } from '../../base/files/if-present.ts';
import { shellWord } from '../../base/text/shell-word.ts';
import { refusesSnapshots } from '../../etcd/client/grpc-calls/snapshot-stream.ts';
import { databaseOf, walDirOf } from '../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../etcd/wal/read/read-identity.ts';
import type { LogIdentity } from '../../etcd/wal/records/record-data.ts';
import { WAL_BYTES } from '../../etcd/wal/records/segments.ts';
import { findUnresolved } from '../../host/discovery/mismatches/find-unresolved.ts';
import { withConfiguredPaths } from '../../host/discovery/mismatches/same-paths.ts';
import { otherEtcdManifests } from '../../host/discovery/pods/static-pods.ts';
import { findOutdatedDropIn } from '../../host/install/plan-setup.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { BY_HAND_TEXT } from '../advice/commands/commands.ts';
import { checkBinary } from './checks/binary.ts';
import { checkCertificate } from './checks/certificate.ts';
import { checkOfError, fail, ok, skipped, warn, type Check } from './checks/check.ts';
import { checkDirectory } from './checks/data.ts';
import { checkMember, memberIsDown, runningProcess, stoppedProcess } from './checks/member.ts';
import { checkSettings, SETTINGS_HINT } from './checks/settings.ts';
import { checkFiles, checkFreshness, checkMethod } from './checks/snapshots.ts';
import { checkRetention, checkSpace, mostKept, type SpaceFacts } from './checks/space.ts';
import { checkHold, checkRejoin, checkVisibility } from './checks/supervisor.ts';
import type { EtcdFacts } from './collect-etcd-facts.ts';
import { ownUser, type CheckGroup, type DoctorContext } from './context.ts';
import { findStopCause } from './find-stop-cause.ts';
import { probeDirectory } from './probe-directory.ts';
import { readCertificate } from './read-certificate.ts';
import { readSnapshotAhead } from './read-snapshot-ahead.ts';

/** Checks of etcd on this host: its process, its data, and what a restore needs. */
export function etcdSteps(context: DoctorContext, facts: EtcdFacts): CheckGroup[] {
  return [
    step('etcd.process', () => processCheck(context, facts)),
    step('etcd.settings', (signal) => settingsCheck(context, facts, signal)),
    step('etcd.names', (signal) => checkPeerNames(context, facts, signal)),
    step('etcd.member', (signal) => memberCheck(context, facts, signal)),
    step('etcd.binary', () => checkBinary(facts.program, facts.member.version)),
    step('etcd.certificate', () => certificateCheck(context)),
    { ids: ['data.directory', 'data.swap', 'data.reflink'], run: () => directoryChecks(context, facts) },
    step('supervisor.rights', (signal) => rightsCheck(context, signal)),
    step('supervisor.sight', () => visibilityCheck(facts)),
    step('supervisor.hold', () => holdCheck(context)),
    step('supervisor.rejoin', (signal) => rejoinCheck(context, signal)),
    step('restore.space', async () => checkSpace(await spaceFacts(context, facts), WAL_BYTES)),
    step('snapshots.fresh', async (signal) =>
      refusesSnapshots(facts.member)
        ? skipped('snapshots.fresh', 'the member is a learner that refuses snapshots')
        : checkFreshness({
            snapshots: await context.snapshots(),
            elsewhere: (await context.agent?.snapshotsUntilFirstRun(signal)) ?? [],
            staleAfterMs: context.staleAfterMs,
            memberRevision: facts.member.revision,
            nowMs: context.clock.now(),
          }),
    ),
    step('snapshots.method', () => methodCheck(context, facts)),
    step('snapshots.files', async () => checkFiles(await context.unusableSnapshots())),
    step('snapshots.space', (signal) => retentionCheck(context, facts, signal)),
  ];
}

function step(id: Check['id'], run: (signal: AbortSignal) => Promise<Check> | Check): CheckGroup {
  return { ids: [id], run: async (signal) => [await run(signal)] };
}

async function processCheck(
  { config, supervisor, agent }: DoctorContext,
  { state, pid }: EtcdFacts,
): Promise<Check> {
  if ('unavailable' in supervisor) {
    return pid === undefined
      ? skipped('etcd.process', supervisor.unavailable)
      : ok('etcd.process', `etcd is running, process ${pid}`);
  }
  if (state instanceof AgentError) return checkOfError('etcd.process', state);
  if (state.state === 'running') return runningProcess(state, configuredKind(config).etcdName);
  return stoppedProcess(
    state.state,
    await findStopCause(config, supervisor, state, await agent?.emptyStart()),
  );
}

async function settingsCheck(
  { config, agent }: DoctorContext,
  { process: found, member }: EtcdFacts,
  signal: AbortSignal,
): Promise<Check> {
  if (found instanceof AgentError) return checkOfError('etcd.settings', found);
  const { peerUrls, quorum } = member;
  const listed = peerUrls === undefined ? {} : { listedPeerUrls: peerUrls };
  const facts = { ...listed, quorum };
  const check =
    found === undefined
      ? skipped('etcd.settings', 'etcd is not running')
      : checkSettings(
          config.etcd,
          { ...found, settings: await withConfiguredPaths(config.etcd, found.settings) },
          facts,
          process.geteuid?.() === 0,
        );
  // The agent also compares the command or unit that starts etcd next.
  const problem = check.status === 'fail' ? undefined : await agent?.settingsProblem(signal);
  return problem === undefined ? check : fail('etcd.settings', problem, SETTINGS_HINT);
}

async function memberCheck(
  { config, etcd, snapshots, agent }: DoctorContext,
  { member, users, pid }: EtcdFacts,
  signal: AbortSignal,
): Promise<Check> {
  const isDown = pid === undefined && !(users instanceof AgentError);
  if (isDown && member.problem !== undefined) return memberIsDown(await identityFromWal(config.etcd, signal));
  const snapshotAhead = await readSnapshotAhead(etcd, agent?.wantedSnapshots ?? snapshots, signal);
  return checkMember({ ...member, snapshotAhead }, config.etcd.memberName, config.etcd.endpoint);
}

/** Returns `undefined` if the WAL cannot be read. `data.directory` reports problems with the directories. */
async function identityFromWal(
  { dataDir, walDir }: DoctorContext['config']['etcd'],
  signal: AbortSignal,
): Promise<LogIdentity | undefined> {
  try {
    return await readLogIdentity(walDirOf({ dataDir, walDir }), signal);
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

/** The other certificates of the node expire on the same day. */
const KUBEADM_RENEWAL =
  'Run `kubeadm certs renew all`, and restart the pods that it names. The agent loads the new file without a restart.';

async function certificateCheck({ config, clock }: DoctorContext): Promise<Check> {
  const { tls } = config.etcd;
  if (tls?.certFile === undefined || tls.keyFile === undefined) {
    return skipped('etcd.certificate', 'no client certificate is configured');
  }
  const facts = await readCertificate({ caFile: tls.caFile, certFile: tls.certFile, keyFile: tls.keyFile });
  // etcd can use another CA for client certificates, so `etcd.member` checks whether etcd accepts this one.
  return checkCertificate(facts, {
    id: 'etcd.certificate',
    uses: ['client'],
    chain: false,
    ...(tls.certFile.endsWith('/healthcheck-client.crt') ? { renewal: KUBEADM_RENEWAL } : {}),
    nowMs: clock.now(),
  });
}

async function directoryChecks({ config, agent }: DoctorContext, { pid }: EtcdFacts): Promise<Check[]> {
  const { dataDir, walDir } = config.etcd;
  const { controlsEtcd, container } = configuredKind(config);
  const writeTest = controlsEtcd && agent?.activeOperation === undefined;
  const facts = [
    await probeDirectory(dataDir, { kind: 'data', writeTest }),
    ...(walDir === undefined ? [] : [await probeDirectory(walDir, { kind: 'wal', writeTest })]),
  ];
  return facts.flatMap((directory) =>
    checkDirectory(directory, pid !== undefined, {
      onlyReads: !controlsEtcd,
      isVolume: container !== undefined,
    }),
  );
}

async function rightsCheck(
  { supervisor, config, configFile }: DoctorContext,
  signal: AbortSignal,
): Promise<Check> {
  const id = 'supervisor.rights';
  if ('unavailable' in supervisor) return skipped(id, supervisor.unavailable);
  try {
    await supervisor.check(signal);
    if (!configuredKind(config).controlsEtcd)
      return {
        ...ok(id, 'the agent only makes backups'),
        hint: `With this setting, ${BY_HAND_TEXT}. They need \`etcdutl\` on each host, or \`etcdctl\` with etcd 3.4.`,
      };
    const dropIn = await findOutdatedDropIn(config, configFile);
    if (dropIn !== undefined) return outdatedDropIn(dropIn, configFile);
    return ok(id, `user ${ownUser()} can stop, hold and start ${configuredKind(config).etcdName}`);
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    const { manifest } = configuredKind(config).etcdTarget;
    const others = manifest === undefined ? [] : await otherEtcdManifests(manifest);
    if (others.some((path) => error.message.includes(path))) return skipped(id, 'see pod.manifest');
    return checkOfError(id, error);
  }
}

function outdatedDropIn(path: string, configFile: string): Check {
  const option = configFile.endsWith('/config.yaml') ? '' : ` --config ${shellWord(configFile)}`;
  return warn(
    'supervisor.rights',
    `${path} is outdated: if a directory of etcd is deleted and made again, the agent may be unable to write to it`,
    `Run \`lifeboat init${option}\`. It renews this file, and etcd keeps running.`,
  );
}

function visibilityCheck({ users, pid }: EtcdFacts): Check {
  if (users instanceof AgentError) return checkOfError('supervisor.sight', users);
  return checkVisibility(users, pid, ownUser());
}

async function holdCheck({ supervisor, agent }: DoctorContext): Promise<Check> {
  if ('unavailable' in supervisor) return skipped('supervisor.hold', supervisor.unavailable);
  const error = agent?.operationError;
  if (error !== undefined)
    return fail('supervisor.hold', `no restore can start: ${error.message}`, error.hint);
  return checkHold(await supervisor.heldBy(), agent?.activeOperation, await supervisor.fencedBy());
}

async function rejoinCheck({ config, agent }: DoctorContext, signal: AbortSignal): Promise<Check> {
  const id = 'supervisor.rejoin';
  // The answer depends on the rights of the agent.
  if (agent === undefined) return skipped(id, 'the agent is not running');
  if (config.mesh.peers.length === 0) return skipped(id, 'this agent has no peers');
  if (!configuredKind(config).controlsEtcd) return skipped(id, 'the agent only makes backups');
  try {
    await configuredKind(config).launchForJoin(signal);
    return checkRejoin(undefined);
  } catch (error) {
    if (!(error instanceof AgentError) || error.code !== 'JOIN_UNSUPPORTED') throw error;
    return checkRejoin(error.message);
  }
}

async function spaceFacts(context: DoctorContext, { member }: EtcdFacts): Promise<SpaceFacts> {
  const { dataDir, walDir } = context.config.etcd;
  const snapshotDirectory = context.config.snapshots.directory;
  const newest = (await context.snapshots())[0]?.sizeBytes ?? 0;
  const database = member.dbSizeBytes ?? (await databaseBytesIn(dataDir));
  return {
    dataDir,
    snapshotDirectory,
    dataFreeBytes: await freeSpaceBytes(dataDir),
    snapshotFreeBytes: await freeSpaceBytes(snapshotDirectory),
    ...(walDir === undefined ? {} : { walDir, walFreeBytes: await freeSpaceBytes(walDir) }),
    shared: await isSameFileSystem(dataDir, snapshotDirectory),
    databaseBytes: Math.max(newest, database),
  };
}

async function methodCheck(
  { config: { etcd } }: DoctorContext,
  { member: { dbSizeBytes }, pid }: EtcdFacts,
): Promise<Check> {
  if (dbSizeBytes === undefined) return skipped('snapshots.method', 'etcd does not respond');
  const isMemberRunning = (): Promise<boolean> => Promise.resolve(pid !== undefined);
  const chosen = await chooseSaveMethod({ dataDir: etcd.dataDir, dbSizeBytes, isMemberRunning });
  return checkMethod(databaseOf(etcd.dataDir), chosen.method === 'stream' ? chosen : undefined);
}

async function retentionCheck(context: DoctorContext, facts: EtcdFacts, signal: AbortSignal): Promise<Check> {
  const { dataDir, walDir } = context.config.etcd;
  const { directory, keep, copies } = context.config.snapshots;
  const { databaseBytes, snapshotFreeBytes: freeBytes } = await spaceFacts(context, facts);
  const onDisk = {
    dataDir,
    ...(walDir === undefined ? {} : { walDir }),
    quotaBytes: () => context.etcd.quotaBytes(signal),
  };
  const snapshots = await context.snapshots();
  return checkRetention({
    directory,
    databaseBytes,
    freeBytes,
    // One more is the copy from another host.
    keep: mostKept(keep) + (copies > 0 && context.config.mesh.peers.length > 0 ? 1 : 0),
    storedBytes: snapshots.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0),
    reservedBytes: await etcdReserveBytes(onDisk, directory),
  });
}

/** Returns 0 if the database is missing, or if this user may not look at it. */
async function databaseBytesIn(dataDir: string): Promise<number> {
  try {
    return (await sizeOf(databaseOf(dataDir))) ?? 0;
  } catch (error) {
    if (systemCodeOf(error) === 'EACCES') return 0;
    throw error;
  }
}

const ID = 'etcd.names';
const HINT =
  'Correct DNS or /etc/hosts on this host. A restore does not help: the new members need the same names.';

/** Checks that this host resolves the names in the peer URLs of all members. */
async function checkPeerNames(
  context: DoctorContext,
  { process: found, member }: EtcdFacts,
  signal: AbortSignal,
): Promise<Check> {
  const running = found instanceof AgentError ? undefined : found;
  const members = [context.config.etcd.peerUrls, ...(await urlsOfMembers(context, member, running, signal))];
  const unresolved = await findUnresolved([...new Set(members.flat())], signal);
  signal.throwIfAborted();
  if (unresolved.length === 0) return ok(ID, 'this host resolves the known peer URLs');
  const text = `this host cannot resolve the names in these peer URLs: ${unresolved.sort().join(', ')}`;
  if (running?.contained === true) {
    const doubt = `${text}. etcd runs in a container, which can have another resolver`;
    return member.quorum === 'yes' ? skipped(ID, doubt) : warn(ID, doubt, HINT);
  }
  const isCutOff = members.some((urls) => urls.every((url) => unresolved.includes(url)));
  return isCutOff ? fail(ID, text, HINT) : warn(ID, text, HINT);
}

/** `--initial-cluster` is the last choice, because it can name members that were removed. */
async function urlsOfMembers(
  { etcd, agent }: DoctorContext,
  { quorum }: EtcdFacts['member'],
  running: Exclude<EtcdFacts['process'], AgentError>,
  signal: AbortSignal,
): Promise<(readonly string[])[]> {
  const listed = quorum === 'yes' ? await etcd.members(signal).catch(() => undefined) : undefined;
  const members = listed?.members ?? agent?.knownMembers ?? [];
  if (members.length > 0) return members.map(({ peerUrls }) => peerUrls);
  return running?.settings.initialCluster.map(({ url }) => [url]) ?? [];
}
