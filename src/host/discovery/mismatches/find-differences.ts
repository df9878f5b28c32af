import { basename } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { databaseIn, directoriesOf, memberDirOf, walDirOf } from '../../../etcd/data-directory/paths.ts';
import { readLogIdentity } from '../../../etcd/wal/read/read-identity.ts';
import type { KnownMember } from '../../../formats/cluster/generation.ts';
import type { MemberQuorum } from '../../../formats/cluster/running-member.ts';
import { hasOpenFile, OpenFileScan, openLinksOf } from '../../procfs/open-file-scan.ts';
import { commandLineOf, describeUsers, processesUsing, type FileUser } from '../../procfs/open-files.ts';
import { sessionOf } from '../../procfs/process-identity.ts';
import { hasProcess, type EtcdState, type Supervisor } from '../../supervisor/supervisor.ts';
import { isEtcdProcess, listEtcds, readEtcdProcess } from '../launch/etcd-processes.ts';
import { runningEtcd, type DiscoveryOptions, type FoundEtcd } from '../member/find-etcd.ts';
import { findStartProblem, type NextStart, type PresentEtcd } from './check-next-start.ts';
import { compareSettings, urlsText, type ConfiguredEtcd, type RunningFacts } from './compare-settings.ts';
import { withConfiguredPaths } from './same-paths.ts';
import { withConfiguredUrls } from './same-urls.ts';

/** The configuration, and the means to compare it with the running etcd. */
export interface SettingsCheck {
  readonly configured: ConfiguredEtcd;
  readonly supervisor: Pick<Supervisor, 'state'>;
  readonly discovery: Omit<DiscoveryOptions, 'signal'>;
  /** Returns `undefined` if it is unknown how etcd starts. */
  readonly nextStart?: (signal: AbortSignal) => Promise<NextStart | undefined>;
}

/** The response of the member at `etcd.endpoint`, as far as there is one. */
export interface MemberResponse {
  /** Whether etcd responded. A refused login is a response too. */
  readonly answers: boolean;
  readonly memberId?: string;
  readonly version?: string;
  readonly quorum?: MemberQuorum;
  readonly members?: readonly KnownMember[];
  /** The last known members of the cluster, for a member that does not respond. */
  readonly knownMembers?: readonly KnownMember[];
}

/**
 * Compares the configuration with the running etcd: with its open files, its responses and its
 * flags. Compares it with the settings of the next start if etcd is stopped. Returns a sentence with
 * all differences, or `undefined` if there are none. Read-only.
 *
 * The agent must not stop an etcd that differs from the configuration, because it could not start
 * it again on its data. It must not replace the data of a stopped one either, because that etcd
 * would start on other data.
 */
export async function findDifferences(
  check: SettingsCheck,
  response: MemberResponse,
  signal: AbortSignal,
): Promise<string | undefined> {
  const member = await inConfiguredSpelling(check.configured, response);
  // An etcd that exits or starts during a look can seem to differ. A real difference stays.
  return (await lookOnce(check, member, signal)) && (await lookOnce(check, member, signal));
}

async function lookOnce(
  check: SettingsCheck,
  member: MemberResponse,
  signal: AbortSignal,
): Promise<string | undefined> {
  const state = await check.supervisor.state(signal);
  const scan = new OpenFileScan();
  const writers = await writersIn(memberDirOf(check.configured.dataDir), scan);
  const memberId = await memberIdInWal(check.configured, signal);
  const seen: Seen = { state, scan, writers, member, memberId };
  if (!hasProcess(state)) {
    const other = await findOtherEtcd(check, seen, signal);
    const facts = clusterFacts(check.configured, member, { memberId, usesDataDir: undefined });
    return other ?? (await startProblem(check, facts, signal));
  }
  const proven = writers?.filter(({ isElsewhere }) => isElsewhere !== true);
  const pid = await pidOfEtcd(state, () => Promise.resolve(proven));
  const foreign = pid === undefined ? undefined : await foreignUnit(state, pid);
  if (foreign !== undefined) return foreign;
  const facts = await runningFacts(check, { ...seen, writers: proven, pid }, signal);
  const found = compareSettings(check.configured, facts);
  if (found.length > 0) {
    const etcd = pid === undefined ? 'the running etcd' : `the running etcd (process ${pid})`;
    return `the configuration does not match ${etcd}: ${found.join('; ')}`;
  }
  return (
    (await foreignUsers(check.configured, pid, scan)) ??
    (await startProblem(check, { ...facts, pid, version: member.version }, signal))
  );
}

/** Only the entry of this host is looked up, because the names of lost hosts can take long to fail. */
async function inConfiguredSpelling(
  { memberName, peerUrls }: ConfiguredEtcd,
  response: MemberResponse,
): Promise<MemberResponse> {
  const respell = async (member: KnownMember): Promise<KnownMember> =>
    member.name === memberName
      ? { ...member, peerUrls: await withConfiguredUrls(peerUrls, member.peerUrls) }
      : member;
  const { members, knownMembers = [] } = response;
  return {
    ...response,
    ...(members === undefined ? {} : { members: await Promise.all(members.map(respell)) }),
    knownMembers: await Promise.all(knownMembers.map(respell)),
  };
}

async function startProblem(
  { configured, nextStart }: SettingsCheck,
  etcd: PresentEtcd,
  signal: AbortSignal,
): Promise<string | undefined> {
  if (nextStart === undefined) return undefined;
  const next = await orUnknown(() => nextStart(signal), signal);
  return next === undefined ? undefined : await findStartProblem(configured, next, etcd, signal);
}

/** Finds other processes that use the data. The stop of etcd would wait for them, and fail. */
async function foreignUsers(
  configured: ConfiguredEtcd,
  etcd: number | undefined,
  scan: OpenFileScan,
): Promise<string | undefined> {
  if (etcd === undefined) return undefined;
  const users = await processesUsing(directoriesOf(configured), scan);
  const session = await sessionOf(etcd);
  const foreign: FileUser[] = [];
  for (const user of users) {
    const isOwn = user.pid === 0 || user.pid === etcd || (await sessionOf(user.pid)) === session;
    if (!isOwn) foreign.push(user);
  }
  return foreign.length === 0
    ? undefined
    : `another process than etcd uses its data: ${describeUsers(foreign)}`;
}

interface Seen {
  readonly state: EtcdState;
  readonly scan: OpenFileScan;
  /** The processes that write below `etcd.dataDir`; `undefined` if unknown. */
  readonly writers: readonly FileUser[] | undefined;
  readonly member: MemberResponse;
  /** The member ID in the configured data. */
  readonly memberId: string | undefined;
}

/** Returns `undefined` if the processes of this host cannot be read. */
async function writersIn(directory: string, scan?: OpenFileScan): Promise<FileUser[] | undefined> {
  try {
    return (await processesUsing([directory], scan)).filter(({ writing }) => writing);
  } catch {
    return undefined;
  }
}

async function memberIdInWal(configured: ConfiguredEtcd, signal: AbortSignal): Promise<string | undefined> {
  try {
    return (await readLogIdentity(walDirOf(configured), signal)).memberId;
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

/** Finds an etcd of this host that runs although the supervisor reports a stopped one. */
async function findOtherEtcd(
  { configured, supervisor }: SettingsCheck,
  { writers, member, memberId }: Seen,
  signal: AbortSignal,
): Promise<string | undefined> {
  const reported = 'the configured supervisor reports that etcd is stopped, but';
  if (writers !== undefined && writers.length > 0) {
    // An etcd that is just starting or stopping looks the same for a moment.
    const remaining = hasProcess(await supervisor.state(signal))
      ? undefined
      : await writersIn(memberDirOf(configured.dataDir));
    return remaining === undefined || remaining.length === 0
      ? undefined
      : `${reported} ${describeUsers(remaining)}`;
  }
  if (member.memberId === undefined || member.memberId === memberId) return undefined;
  return `${reported} member ${member.memberId} responds at etcd.endpoint ${configured.endpoint}, and no process uses etcd.dataDir ${configured.dataDir}`;
}

/** Returns the etcd of the next start, or `undefined` if a script starts it or the settings cannot be read. */
export async function findNextEtcd(
  { nextStart }: SettingsCheck,
  signal: AbortSignal,
): Promise<NextStart['etcd'] | undefined> {
  if (nextStart === undefined) return undefined;
  const next = await orUnknown(() => nextStart(signal), signal);
  return basename(next?.etcd.launch.argv[0] ?? '') === 'etcd' ? next?.etcd : undefined;
}

/** Returns the etcd that the supervisor runs, or `undefined` if its settings cannot be read. */
export async function findControlledEtcd(
  check: SettingsCheck,
  state: EtcdState,
  signal: AbortSignal,
): Promise<FoundEtcd | undefined> {
  const pid = await pidOfEtcd(state, () => writersIn(memberDirOf(check.configured.dataDir)));
  return pid === undefined ? undefined : await readProcess(check, pid, signal);
}

/**
 * Returns the etcd that the supervisor controls. Its own process can be a script that runs etcd.
 * Without an etcd in the same session, returns the process that uses the configured data.
 */
async function pidOfEtcd(
  { pid }: EtcdState,
  findWriters: () => Promise<Seen['writers']>,
): Promise<number | undefined> {
  // The usual case needs no look at the other processes of the host.
  if (pid !== undefined && (await isEtcdProcess(pid))) return pid;
  const users = ((await findWriters()) ?? []).flatMap((writer) => (writer.pid > 0 ? [writer.pid] : []));
  if (pid === undefined) return users[0];
  const session = await sessionOf(pid);
  const controlled: number[] = [];
  for (const etcd of await listEtcds()) {
    if ((await sessionOf(etcd)) === session) controlled.push(etcd);
  }
  return controlled.find((etcd) => users.includes(etcd)) ?? controlled[0] ?? users[0];
}

/** Reports an etcd that another systemd unit runs than the configured one. */
async function foreignUnit({ pid }: EtcdState, etcd: number): Promise<string | undefined> {
  if (pid === undefined || pid === etcd) return undefined;
  const [controlled, running] = [await readEtcdProcess(pid), await readEtcdProcess(etcd)];
  if (controlled?.unit === undefined || running?.unit === undefined || running.contained) return undefined;
  if (controlled.unit.name === running.unit.name) return undefined;
  return `the configured supervisor controls process ${pid} of ${controlled.unit.name}, but etcd is process ${etcd} of ${running.unit.name}`;
}

async function runningFacts(
  check: SettingsCheck,
  { state, scan, writers, member, memberId, pid }: Seen & { readonly pid: number | undefined },
  signal: AbortSignal,
): Promise<RunningFacts> {
  const { configured } = check;
  const process = pid === undefined ? undefined : await readProcess(check, pid, signal);
  const walWriters = await writersIn(walDirOf(configured), scan);
  // An etcd that has closed its files since the scan is no writer, wherever they were.
  const looks = pid === undefined ? [[]] : [(await scan.linksByPid()).get(pid) ?? [], openLinksOf(pid)];
  const staysOpen = (pathEnd: string): boolean =>
    looks.every((links) => hasOpenFile(links, pathEnd) === true);
  const isUnfound = pid === undefined && member.answers && !(await hasExited(state));
  const usesDataDir = isUsed(writers, pid, staysOpen(databaseIn('/')) || isUnfound);
  const usesWalDir = isUsed(walWriters, pid, staysOpen('.wal'));
  return { process, usesDataDir, usesWalDir, ...clusterFacts(configured, member, { memberId, usesDataDir }) };
}

async function hasExited({ pid }: EtcdState): Promise<boolean> {
  return pid !== undefined && (await commandLineOf(pid)).length === 0;
}

/** What the member at `etcd.endpoint` reports, if it is the member of this host. */
function clusterFacts(
  { memberName, peerUrls }: ConfiguredEtcd,
  { memberId, members, knownMembers, quorum = 'unknown' }: MemberResponse,
  data: { readonly memberId: string | undefined; readonly usesDataDir: boolean | undefined },
): Pick<RunningFacts, 'endpointIsOwn' | 'listedPeerUrls' | 'isCopy' | 'quorum'> {
  const known = urlsOf(knownMembers, ({ name }) => name === memberName);
  if (memberId === undefined) return { listedPeerUrls: known };
  if (data.memberId !== undefined && data.memberId !== memberId) {
    // Data that etcd does not use can belong to any member.
    return { endpointIsOwn: data.usesDataDir === true ? false : undefined, listedPeerUrls: known };
  }
  const listed = urlsOf(members, ({ id }) => id === memberId);
  return {
    endpointIsOwn: data.memberId === undefined ? undefined : true,
    listedPeerUrls: listed ?? known,
    isCopy:
      members?.some(({ id, peerUrls: urls }) => id !== memberId && urlsText(urls) === urlsText(peerUrls)) ===
      true,
    quorum: listed === undefined ? 'unknown' : quorum,
  };
}

function urlsOf(
  members: readonly KnownMember[] = [],
  isWanted: (member: KnownMember) => boolean,
): readonly string[] | undefined {
  return members.find(isWanted)?.peerUrls;
}

/**
 * Reports whether etcd is among the processes that write to a directory.
 *
 * @param hasOpen - Whether etcd has such files open at all. An etcd that is starting has none yet.
 */
function isUsed(
  writers: readonly FileUser[] | undefined,
  etcd: number | undefined,
  hasOpen: boolean,
): boolean | undefined {
  if (writers === undefined) return undefined;
  // Process 0 stands for a lock whose owner is hidden.
  if (writers.some(({ pid }) => etcd === undefined || pid === etcd || pid === 0)) return true;
  return hasOpen ? false : undefined;
}

/** Returns `undefined` for a program that is not etcd, and for unreadable settings. */
async function readProcess(
  { configured, discovery }: SettingsCheck,
  pid: number,
  signal: AbortSignal,
): Promise<FoundEtcd | undefined> {
  const found = await orUnknown(() => runningEtcd(pid, { ...discovery, signal }), signal);
  if (found === undefined) return undefined;
  return { ...found, settings: await withConfiguredPaths(configured, found.settings) };
}

/** Returns `undefined` if the source cannot be read. */
async function orUnknown<T>(read: () => Promise<T>, signal: AbortSignal): Promise<T | undefined> {
  try {
    return await read();
  } catch (error) {
    signal.throwIfAborted();
    if (error instanceof AgentError) return undefined;
    throw error;
  }
}
