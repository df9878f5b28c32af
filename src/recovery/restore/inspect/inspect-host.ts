import type { Catalog } from '../../../backup/catalog/catalog.ts';
import { splitUnusable, unusableSnapshotsText } from '../../../backup/catalog/storage/unusable-snapshots.ts';
import type { Verifier } from '../../../backup/catalog/verify/verifier.ts';
import { lookAt } from '../../../base/disks/directory-access.ts';
import { freeSpaceBytes, isSameFileSystem } from '../../../base/disks/free-space.ts';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { EtcdClient } from '../../../etcd/client/client.ts';
import type { MemberStatus } from '../../../etcd/client/grpc-calls/maintenance.ts';
import { memberDirOf, memberPathsOf } from '../../../etcd/data-directory/paths.ts';
import { isMountPoint, probeRename } from '../../../etcd/data-directory/rename-probe.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { HostFacts, MemberSeen } from '../../../formats/recovery/host-facts.ts';
import type { FoundState } from '../../../formats/recovery/plan.ts';
import { quorumOfMember } from '../../../health/assessment/members/member-quorum.ts';
import type { LineageStore } from '../../../health/history/lineage-store.ts';
import { isFoundedAgain } from '../../../health/member-data/founded-alone.ts';
import { readMemberData } from '../../../health/member-data/read-member-data.ts';
import { findLogStart, isRefilled } from '../../../health/member-data/refilled-log.ts';
import { readListedMember, type ListedMemberReading } from '../../../health/survey/read-member.ts';
import type { MemberResponse } from '../../../host/discovery/mismatches/find-differences.ts';
import {
  etcdToRun,
  type EtcdToRun,
  type ProgramSources,
} from '../../../host/discovery/programs/etcd-to-run.ts';
import type { BootUnit } from '../../../host/supervisor-kinds/supervisor-kind.ts';
import { hasProcess, type EtcdState, type Supervisor } from '../../../host/supervisor/supervisor.ts';
import { findRemarks, readOwnCluster, type ClusterOfHost } from './host-remarks.ts';

/** The configured identity of this host and its etcd. */
export interface HostIdentity extends ProgramSources {
  readonly agent: string;
  readonly journalId: string;
  readonly release: string;
  readonly memberName: string;
  readonly peerUrls: readonly string[];
  readonly dataDir: string;
  readonly walDir?: string;
  /** The agent may not write to these directories. */
  readonly isReadOnly?: boolean;
  /** See `SupervisorKind`. */
  readonly bootUnit: (signal: AbortSignal) => Promise<BootUnit | undefined>;
}

interface Inspection {
  readonly host: HostIdentity;
  readonly supervisor: Supervisor;
  readonly etcd: EtcdClient;
  readonly catalog: Catalog;
  readonly verifier: Pick<Verifier, 'readFactsAndMembers'>;
  readonly history: LineageStore;
  readonly activeOperation: string | undefined;
  /** See `HostFacts`. */
  readonly startedRevision: number | undefined;
  readonly findDifferences: FindDifferences;
  readonly skipsFsync: (signal: AbortSignal) => Promise<boolean>;
  readonly setupFacts: ReadSetup;
  readonly clock: Clock;
}

/** Returns which other hosts the configurations of etcd and of the agent expect. */
export type ReadSetup = (
  signal: AbortSignal,
) => Promise<Pick<HostFacts, 'configuredMembers' | 'usesTokens' | 'followsLog'>>;

/**
 * Compares the configuration with the running etcd. Returns all differences in one sentence, or
 * `undefined`.
 */
export type FindDifferences = (member: MemberResponse, signal: AbortSignal) => Promise<string | undefined>;

/** Collects the facts about this host for a plan. Creates and removes a probe directory only. */
export async function inspectHost(inspection: Inspection, signal: AbortSignal): Promise<HostFacts> {
  const { host, supervisor, catalog, history, activeOperation, startedRevision, clock } = inspection;
  const [reading, space, snapshots] = await Promise.all([
    readListedMember(inspection.etcd, signal),
    spaceOf(host),
    inspectSnapshots(catalog, host.dataDir),
  ]);
  const { answers, status, member } = reading;
  const listed = withKnownMembers(member, history.record);
  const willRun = await etcdToRun(host, member?.version, signal);
  const { remark, ...identity } = await clusterOf(inspection, member, signal);
  const [found, skipsFsync, remarks, data, tooNew, problems] = await Promise.all([
    foundState({ supervisor, dataDir: host.dataDir, answers, clock }, signal),
    inspection.skipsFsync(signal),
    findRemarks({ ...host, etcd: inspection.etcd, version: member?.version }, signal),
    readData(inspection, { status, members: listed?.members }, signal),
    findTooNew(catalog),
    problemsOf(inspection, { answers, ...member, quorum: quorumOfMember(member) }, signal),
  ]);
  return {
    agent: host.agent,
    journalId: host.journalId,
    release: host.release,
    memberName: host.memberName,
    peerUrls: [...host.peerUrls],
    dataDir: host.dataDir,
    ...(host.walDir === undefined ? {} : { walDir: host.walDir }),
    found,
    ...(skipsFsync ? { skipsFsync } : {}),
    ...runningFacts(reading, listed),
    ...etcdFacts(willRun),
    ...space,
    ...snapshots,
    problems,
    remarks: [...remarks, remark, tooNew].filter((each) => each !== undefined),
    ...(await bootFacts(host, signal)),
    ...(activeOperation === undefined ? {} : { activeOperation }),
    ...(await inspection.setupFacts(signal)),
    ...identity,
    ...withDeletedData(data, found),
    knownMembers: [...(history.record.members ?? [])],
    peerMembers: Object.entries(history.record.peers ?? {}).map(([agent, member]) => ({ agent, ...member })),
    generations: [...history.record.generations],
    histories: history.record.histories,
    disputes: history.record.disputes,
    ...(startedRevision === undefined ? {} : { startedRevision }),
  };
}

type DataFacts = Awaited<ReturnType<typeof readMemberData>>;

/** If a running etcd does not answer, only the missing directory shows that its files are gone. */
function withDeletedData(facts: DataFacts, found: HostFacts['found']): DataFacts {
  const isMissing = facts.data === undefined && facts.dataProblem === undefined;
  return found === 'running' && isMissing ? { isLogMissing: true, isWiped: true } : facts;
}

type ListedMember = NonNullable<ListedMemberReading['member']>;

/** A learner refuses the member list. The record has the one that a voting member told last. */
function withKnownMembers(
  member: ListedMember | undefined,
  { clusterId, members = [] }: LineageStore['record'],
): ListedMember | undefined {
  if (member?.isLearner !== true || clusterId !== member.clusterId) return member;
  return {
    ...member,
    members: members.flatMap(({ id, ...known }) => (id === undefined ? [] : [{ ...known, id }])),
  };
}

function runningFacts(
  { problem, isSilent, refusesAsLearner }: ListedMemberReading,
  member: ListedMember | undefined,
): Pick<HostFacts, 'etcd' | 'etcdProblem' | 'isEtcdSilent' | 'refusesAsLearner'> {
  return {
    ...(refusesAsLearner === true ? { refusesAsLearner } : {}),
    ...(isSilent === true ? { isEtcdSilent: true } : {}),
    ...(member === undefined ? {} : { etcd: member }),
    ...(problem === undefined ? {} : { etcdProblem: problem }),
  };
}

/** Returns a warning about snapshots of a newer release. They can have newer data than the plan. */
async function findTooNew(catalog: Catalog): Promise<string | undefined> {
  // `snapshotsProblem` reports a directory that cannot be read.
  const { needUpgrade } = splitUnusable(await catalog.unusable().catch(() => []));
  const [example] = needUpgrade;
  return example && unusableSnapshotsText(needUpgrade.length, `${example.id}: ${example.message}`);
}

async function bootFacts(
  { bootUnit }: HostIdentity,
  signal: AbortSignal,
): Promise<Pick<HostFacts, 'unitNotEnabled'>> {
  try {
    const boot = await bootUnit(signal);
    return boot?.enableCommand === undefined ? {} : { unitNotEnabled: boot.unit };
  } catch {
    signal.throwIfAborted();
    // The check of the supervisor reports a systemd that does not respond.
    return {};
  }
}

async function clusterOf(
  { host, history }: Inspection,
  answered: HostFacts['etcd'],
  signal: AbortSignal,
): Promise<ClusterOfHost> {
  if (answered !== undefined) return { clusterId: answered.clusterId, memberId: answered.memberId };
  return await readOwnCluster({ ...host, lastSeen: history.record.clusterId }, signal);
}

/** Reads the data files of the member. A member that responds also reports what it has applied. */
async function readData(
  { host, verifier, etcd, history }: Inspection,
  {
    status,
    members,
  }: { readonly status?: MemberStatus | undefined; readonly members?: MemberSeen[] | undefined },
  signal: AbortSignal,
): Promise<DataFacts> {
  const files = memberPathsOf(host);
  const running = status && members && { etcd, status, members: members.map(toMemberId) };
  const found = await readMemberData({ files, own: host, verifier, running }, signal);
  const { data } = found;
  if (data === undefined) return found;
  if (data.isFoundedAlone === true && (await isFoundedAgain(files.wal, history.record, signal)))
    return { data: { ...data, isFoundedAgain: true } };
  if (isNewLog(data, history.record)) return { data: { ...data, isNewLog: true } };
  const start = history.record.logStart && (await findLogStart(files.wal, signal));
  return isRefilled(start, history.record) ? { data: { ...data, isRefilled: true } } : found;
}

function isNewLog(data: NonNullable<HostFacts['data']>, { log }: LineageStore['record']): boolean {
  if (data.origin === undefined || log === undefined) return false;
  return log.clusterId === data.clusterId && log.memberId === data.memberId && log.origin !== data.origin;
}

function toMemberId({ id, isLearner }: MemberSeen): Pick<MemberSeen, 'id' | 'isLearner'> {
  return isLearner === true ? { id, isLearner } : { id };
}

function etcdFacts({ version, path }: EtcdToRun): Pick<HostFacts, 'etcdVersion' | 'etcdPath'> {
  return {
    ...(version === undefined ? {} : { etcdVersion: version }),
    ...(path === undefined ? {} : { etcdPath: path }),
  };
}

async function spaceOf({
  dataDir,
  walDir,
}: HostIdentity): Promise<Pick<HostFacts, 'dataFreeBytes' | 'walFreeBytes'>> {
  return {
    dataFreeBytes: await freeSpaceBytes(dataDir),
    ...(walDir === undefined ? {} : { walFreeBytes: await freeSpaceBytes(walDir) }),
  };
}

/** Returns the reasons why a restore could not hold, stop, replace or start etcd on this host. */
async function problemsOf(
  { supervisor, host, history, findDifferences }: Inspection,
  member: MemberResponse,
  signal: AbortSignal,
): Promise<Failure[]> {
  const problems: Failure[] = [];
  const requireSameSettings = async (): Promise<void> => {
    const { members: knownMembers = [] } = history.record;
    const differences = await findDifferences({ ...member, knownMembers }, signal);
    if (differences !== undefined) throw new AgentError('GUARD_SETTINGS', differences);
  };
  const ofDirectories = [
    () => requireRenamable(host.dataDir, 'data'),
    ...(host.walDir === undefined ? [] : [() => requireRenamable(host.walDir ?? '', 'wal')]),
  ];
  const checks = [
    requireSameSettings,
    () => supervisor.check(signal),
    ...(host.isReadOnly === true ? [] : ofDirectories),
  ];
  for (const check of checks) {
    try {
      await check();
    } catch (error) {
      const { code, message } = asAgentError(error, 'GUARD_LAYOUT');
      problems.push({ code, message });
    }
  }
  return problems;
}

/** Throws if the restore cannot rename `member`, or the entries of a separate WAL directory. */
async function requireRenamable(directory: string, kind: 'data' | 'wal'): Promise<void> {
  if (!(await lookAt(directory, () => pathExists(directory)))) return;
  const member = memberDirOf(directory);
  if (kind === 'data' && (await isMountPoint(member)))
    throw new Error(`${member} is a mount point and cannot be renamed`);
  await probeRename(directory);
}

type SnapshotFacts = Pick<
  HostFacts,
  'snapshots' | 'snapshotAuth' | 'snapshotsProblem' | 'snapshotFreeBytes' | 'sharedFileSystem'
>;

/** Only the newest snapshots are sent to the coordinator, because the size of a message is limited. */
const MOST_SNAPSHOTS = 256;
/** The first read of each snapshot starts a thread. The newest come first, and the next call continues with the others. */
const READ_AUTH_MS = 2000;

/**
 * Returns the snapshots of this host. If their directory cannot be used, a restore downloads the
 * snapshot to the data directory, so its space requirements add up there.
 */
async function inspectSnapshots(
  catalog: Pick<Catalog, 'directory' | 'list' | 'authOf'>,
  dataDir: string,
): Promise<SnapshotFacts> {
  try {
    const snapshots = (await catalog.list()).slice(0, MOST_SNAPSHOTS);
    const snapshotAuth: NonNullable<HostFacts['snapshotAuth']> = [];
    const budget = AbortSignal.timeout(READ_AUTH_MS);
    for (const manifest of snapshots) {
      if (budget.aborted) break;
      const auth = await catalog.authOf(manifest);
      if (auth !== undefined) snapshotAuth.push({ id: manifest.id, auth });
    }
    return {
      snapshots,
      snapshotAuth,
      snapshotFreeBytes: await freeSpaceBytes(catalog.directory),
      sharedFileSystem: await isSameFileSystem(dataDir, catalog.directory),
    };
  } catch (error) {
    const snapshotsProblem = asAgentError(error).message;
    return { snapshots: [], snapshotsProblem, snapshotFreeBytes: 0, sharedFileSystem: true };
  }
}

interface Found {
  readonly supervisor: Pick<Supervisor, 'state'>;
  readonly dataDir: string;
  /** Whether etcd responded to a status request. */
  readonly answers: boolean;
  readonly clock: Clock;
}

/** An etcd that cannot start exits within this time. */
const START_MS = 4000;
const POLL_MS = 200;

/**
 * Returns the state of this host's etcd. A process that does not respond is `running`: it can serve other clients, for
 * example if it refuses the certificate of the agent. It is `restarting` only if the agent sees it exit.
 */
export async function foundState(found: Found, signal: AbortSignal): Promise<FoundState> {
  const { supervisor, dataDir, answers } = found;
  const state = await supervisor.state(signal);
  if (hasProcess(state))
    return answers || !(await exitsSoon(found, state, signal)) ? 'running' : 'restarting';
  if (!(await pathExists(memberDirOf(dataDir)))) return 'absent';
  return state.state === 'starting' ? 'restarting' : 'stopped';
}

async function exitsSoon(
  { supervisor, clock }: Found,
  { pid, startedAt }: EtcdState,
  signal: AbortSignal,
): Promise<boolean> {
  const ageMs = startedAt === undefined ? 0 : Math.max(0, clock.now() - Date.parse(startedAt));
  for (let leftMs = START_MS - ageMs; leftMs > 0; leftMs -= POLL_MS) {
    await clock.sleep(POLL_MS, signal);
    const later = await supervisor.state(signal);
    if (!hasProcess(later) || later.pid !== pid) return true;
  }
  return false;
}
