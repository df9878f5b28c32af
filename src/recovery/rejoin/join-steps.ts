import { lchown, mkdir, stat } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { AgentError } from '../../base/errors/agent-error.ts';
import { moveEntries, pathExists, removeIfEmpty } from '../../base/files/directories.ts';
import { renameDurably } from '../../base/files/durable-file.ts';
import type { RepeatableStep } from '../../base/tasks/repeatable-step.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { directoriesOf, memberDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { hasWalEntries, isWalEntry } from '../../etcd/wal/records/wal-entries.ts';
import type { JoinRecord } from '../../formats/recovery/membership.ts';
import { processesUsing } from '../../host/procfs/open-files.ts';
import { hasProcess, type Supervisor } from '../../host/supervisor/supervisor.ts';
import { runEtcdToJoin, stopLeftoverEtcd, type JoinEtcdOptions } from './join-etcd.ts';
import { initialClusterOf, type JoinSettings } from './join-launch.ts';
import { retryWhileSettling, type TargetCluster } from './target-cluster.ts';
import { testEmptyStart } from './test-start.ts';
import { waitUntilServing } from './wait-until-serving.ts';

/** Everything that the steps use. */
export interface JoinContext {
  readonly record: () => JoinRecord;
  /** Writes new facts to disk before the next step uses them. */
  readonly save: (learned: Pick<JoinRecord, 'memberId' | 'initialCluster'>) => Promise<void>;
  readonly directories: DataDirectories;
  readonly supervisor: Supervisor;
  readonly etcd: EtcdClient;
  readonly cluster: TargetCluster;
  /** @throws {AgentError} `MEMBER_VOTER_DOWN` if etcd would not add this host. */
  readonly requireRoom: (signal: AbortSignal) => Promise<void>;
  readonly joinEtcd: (signal: AbortSignal) => Promise<JoinEtcdOptions>;
  readonly formerAgents: FormerAgents;
  readonly clock: Clock;
  /** Reports what the step is waiting for. */
  readonly report: (words: string) => void;
}

/** The agents on the hosts of removed members. */
export interface FormerAgents {
  /** False also if the configuration names the peers, because the agent cannot change it. */
  readonly isPeer: (name: string) => boolean;
  readonly forget: (names: readonly string[], requestedBy: string, signal: AbortSignal) => Promise<void>;
}

const RETRY_MS = 500;

/** Returns the steps that make this host a voting member, in order. */
export function joinSteps(context: JoinContext): RepeatableStep[] {
  return [
    fence(context),
    stop(context),
    checkQuorum(context),
    testStart(context),
    setAside(context),
    removeEntries(context),
    addMember(context),
    joinOnce(context),
    start(context),
    promote(context),
    verify(context),
    forgetAgents(context),
    release(context),
  ];
}

/** Prevents any start of etcd on an empty data directory. Replaces an existing fence. */
function fence({ supervisor, record, clock }: JoinContext): RepeatableStep {
  const { id } = record().plan;
  return {
    name: 'fence',
    isDone: async () => (await supervisor.fencedBy())?.by === id,
    run: (signal) => supervisor.fence({ by: id, since: new Date(clock.now()).toISOString() }, signal),
  };
}

function stop({ supervisor, directories: places, record, clock }: JoinContext): RepeatableStep {
  return {
    name: 'stop',
    isDone: async (signal) =>
      (await processesUsing(directoriesOf(places))).length === 0 &&
      !hasProcess(await supervisor.state(signal)),
    run: async (signal) => {
      await stopLeftoverEtcd(record().plan.id, directoriesOf(places), clock, signal);
      await supervisor.stop(signal);
    },
  };
}

/**
 * Verifies that the cluster has quorum while etcd is stopped on this host, so that removing its
 * entry is safe. Also verifies that no other host serves as the removed member.
 */
function checkQuorum({ cluster, record, report }: JoinContext): RepeatableStep {
  const { remove, etcdIs, peerUrls: ownUrls } = record().plan.decided;
  let verified = false;
  return {
    name: 'check-quorum',
    isDone: () => Promise.resolve(verified || remove.length === 0),
    run: async (signal) => {
      report('checking that the cluster has quorum without this host');
      const members = await cluster.members(signal);
      const gone = members.filter(({ id }) => remove.some((one) => one.id === id));
      const listed = gone.flatMap(({ peerUrls }) => peerUrls);
      // An entry with other URLs than those of this host can belong to a host without an agent.
      const urls = listed.filter((url) => etcdIs !== undefined || !ownUrls.includes(url));
      const reachable = urls.length === 0 ? [] : await cluster.reachable(urls, signal);
      if (reachable.length > 0)
        throw new AgentError(
          'MEMBER_ALIVE',
          `etcd is stopped on this host, but ${reachable.join(', ')} still accepts connections`,
        );
      verified = true;
    },
  };
}

/**
 * Verifies that etcd starts without data, before anything is removed for it: if etcd fails on its
 * data, and if the old member leaves the cluster.
 */
function testStart({ record, directories, joinEtcd, clock, report }: JoinContext): RepeatableStep {
  const { id, decided } = record().plan;
  const isNeeded = async (): Promise<boolean> =>
    decided.etcdIs === 'failed' ||
    (decided.remove.length > 0 && record().memberId === undefined && (await pathExists(directories.dataDir)));
  let verified = false;
  return {
    name: 'test-start',
    isDone: async () => verified || !(await isNeeded()),
    run: async (signal) => {
      await stopLeftoverEtcd(id, directoriesOf(directories), clock, signal);
      report('checking that etcd starts on an empty data directory');
      const { dataDir } = directories;
      await testEmptyStart({ id, member: decided, dataDir, etcd: await joinEtcd(signal), clock }, signal);
      verified = true;
    },
  };
}

/** The old data is renamed, never removed. */
function setAside(context: JoinContext): RepeatableStep {
  const { directories: places, record } = context;
  const member = memberDirOf(places.dataDir);
  const { setAside: moves } = record().plan;
  const isDone = async (): Promise<boolean> =>
    !(await pathExists(member)) && (places.walDir === undefined || !(await hasWalEntries(places.walDir)));
  return {
    name: 'set-aside',
    isDone,
    run: async (signal) => {
      await requireStopped(context, signal);
      for (const { from, to } of moves) {
        if (from === places.walDir) await moveEntries(from, to, isWalEntry);
        else if (await pathExists(from)) await renameDurably(from, to);
      }
    },
  };
}

function removeEntries({ cluster: door, record, requireRoom }: JoinContext): RepeatableStep {
  const { remove } = record().plan.decided;
  return {
    name: 'remove-members',
    isDone: async (signal) => {
      if (remove.length === 0) return true;
      const members = await door.members(signal);
      return !members.some(({ id }) => remove.some((gone) => gone.id === id));
    },
    run: async (signal) => {
      // A member can have failed since the plan.
      await requireRoom(signal);
      for (const { id } of remove) await door.remove(id, signal);
    },
  };
}

/**
 * Adds this host to the cluster. Reuses an entry from before a crash, which has our peer URLs and
 * no name.
 */
function addMember(context: JoinContext): RepeatableStep {
  const { record, save: keep, clock } = context;
  return {
    name: 'add-member',
    isDone: () => Promise.resolve(record().memberId !== undefined),
    run: async (signal) => {
      const { memberId, members } = await retryWhileSettling(() => findOrAdd(context, signal), clock, signal);
      const name = record().plan.decided.memberName;
      await keep({ memberId, initialCluster: initialClusterOf(members, { memberId, name }) });
    },
  };
}

async function findOrAdd({ cluster: door, record, report: say }: JoinContext, signal: AbortSignal) {
  const { peerUrls, asLearner } = record().plan.decided;
  const members = await door.members(signal);
  const isOurs = (urls: readonly string[]): boolean => urls.some((url) => peerUrls.includes(url));
  const own = members.find((member) => member.name === '' && isOurs(member.peerUrls));
  if (own !== undefined) return { memberId: own.id, members };
  say(`adding this host as a ${asLearner ? 'learner' : 'voting member'}`);
  return await door.add({ peerUrls, isLearner: asLearner }, signal);
}

/** Starts etcd once with the member list of the cluster, until it has its own log and a leader. */
function joinOnce(context: JoinContext): RepeatableStep {
  const { directories: places, record, joinEtcd, clock, etcd, report: say } = context;
  let joined = false;
  return {
    name: 'join',
    isDone: async (signal) => joined && (await isOwn(context, signal)),
    run: async (signal) => {
      await stopLeftoverEtcd(record().plan.id, directoriesOf(places), clock, signal);
      await requireStopped(context, signal);
      const { walDir } = places;
      const { id } = record().plan;
      const firstWal = walDir === undefined ? undefined : await prepareFirstWal(walDir, id);
      await refuseOtherData(context, signal);
      say('starting etcd to join the cluster');
      const options = await joinEtcd(signal);
      const run = (): Promise<void> =>
        runEtcdToJoin(
          { id, settings: joinSettings(record(), firstWal) },
          options,
          (limited) =>
            waitUntilServing({ etcd, clock, expected: expectedIdentity(record()), report: say }, limited),
          signal,
        );
      await (context.supervisor.whileUnblocked?.(run) ?? run());
      if (walDir !== undefined) await adoptFirstWal(walDir, id);
      joined = true;
    },
  };
}

function joinSettings({ initialCluster = '' }: JoinRecord, walDir: string | undefined): JoinSettings {
  return {
    'initial-cluster': initialCluster,
    'initial-cluster-state': 'existing',
    ...(walDir === undefined ? {} : { 'wal-dir': walDir }),
  };
}

/**
 * Starts etcd through its supervisor, now that it has its log. The fence stays until the last step.
 */
function start(context: JoinContext): RepeatableStep {
  const { supervisor, etcd, clock, record, report: say } = context;
  return {
    name: 'start',
    isDone: async (signal) => hasProcess(await supervisor.state(signal)),
    run: async (signal) => {
      if (!(await isOwn(context, signal)))
        throw new AgentError(
          'JOIN_FAILED',
          `${context.directories.dataDir} has no write-ahead log of member ${record().memberId ?? ''}`,
        );
      await supervisor.start(signal);
      await waitUntilServing({ etcd, clock, expected: expectedIdentity(record()), report: say }, signal);
    },
  };
}

function promote({ cluster: door, record, clock, report: say }: JoinContext): RepeatableStep {
  const isVoter = async (signal: AbortSignal): Promise<boolean> => {
    const own = (await door.members(signal)).find(({ id }) => id === record().memberId);
    return own !== undefined && own.isLearner !== true;
  };
  return {
    name: 'promote',
    isDone: isVoter,
    run: async (signal) => {
      for (;;) {
        try {
          await door.promote(record().memberId ?? '', signal);
          return;
        } catch (error) {
          if (!(error instanceof AgentError) || !error.retryable || error.code === 'CANCELLED') throw error;
          say(`waiting for the promotion to a voting member: ${error.message}`);
          await clock.sleep(RETRY_MS, signal);
        }
      }
    },
  };
}

/** Waits until this host is a voting member and serves linearizable reads. */
function verify({ supervisor, etcd, clock, record, report: say }: JoinContext): RepeatableStep {
  let verified = false;
  return {
    name: 'verify',
    isDone: async (signal) => verified && hasProcess(await supervisor.state(signal)),
    run: async (signal) => {
      // After a reboot, the fence has kept etcd stopped.
      if (!hasProcess(await supervisor.state(signal))) await supervisor.start(signal);
      await waitUntilServing(
        { etcd, clock, expected: expectedIdentity(record()), asVoter: true, report: say },
        signal,
      );
      verified = true;
    },
  };
}

/** A restore would wait for the agent of a replaced host. This step is late, because the peers reconnect after it. */
function forgetAgents({ formerAgents, record }: JoinContext): RepeatableStep {
  const { plan, requestedBy } = record();
  const { forget = [] } = plan.decided;
  return {
    name: 'forget-agents',
    isDone: () => Promise.resolve(!forget.some(formerAgents.isPeer)),
    run: (signal) => formerAgents.forget(forget, requestedBy, signal),
  };
}

function release({ supervisor }: JoinContext): RepeatableStep {
  return {
    name: 'lift-fence',
    isDone: async () => (await supervisor.fencedBy()) === undefined,
    run: (signal) => supervisor.liftFence(signal),
  };
}

async function requireStopped(
  { directories: places, supervisor }: JoinContext,
  signal: AbortSignal,
): Promise<void> {
  const writers = (await processesUsing(directoriesOf(places))).filter(({ writing }) => writing);
  if (writers.length === 0 && !hasProcess(await supervisor.state(signal))) return;
  const pids = writers.map(({ pid }) => `${pid}`);
  throw new AgentError(
    'ETCD_STILL_RUNNING',
    `etcd is still running on this host (${pids.length > 0 ? `process ${pids.join(', ')}` : 'reported by its supervisor'})`,
    {
      details: { pids },
    },
  );
}

/** Refuses to start etcd on data of another member, for example from a failed join. */
async function refuseOtherData(
  { directories: places, record }: JoinContext,
  signal: AbortSignal,
): Promise<void> {
  const found = await localIdentity(places, signal);
  const { clusterId, memberId } = expectedIdentity(record());
  if (found === undefined || (found.clusterId === clusterId && found.memberId === memberId)) return;
  throw new AgentError(
    'JOIN_FAILED',
    `${memberDirOf(places.dataDir)} belongs to member ${found.memberId} of cluster ${found.clusterId}, expected member ${memberId} of cluster ${clusterId}. Move this directory away`,
  );
}

async function isOwn({ directories: places, record }: JoinContext, signal: AbortSignal): Promise<boolean> {
  const found = await localIdentity(places, signal);
  const { clusterId, memberId } = expectedIdentity(record());
  return found?.clusterId === clusterId && found.memberId === memberId;
}

function expectedIdentity({ plan, memberId = '' }: JoinRecord) {
  return { clusterId: plan.decided.clusterId, memberId };
}

/**
 * Returns the WAL directory for the start of etcd that joins the cluster.
 *
 * When etcd creates a log, it deletes everything else in its WAL directory, also a log that was set
 * aside there (etcd: server/storage/wal/wal.go, renameWAL). So it creates the log in a subdirectory,
 * and `adoptFirstWal` moves the log to its place.
 *
 * @param id - The ID of the join.
 */
async function prepareFirstWal(walDir: string, id: string): Promise<string> {
  const first = firstWalOf(walDir, id);
  if (await hasWalEntries(walDir)) {
    // The join was interrupted while it moved the log.
    await adoptFirstWal(walDir, id);
    return walDir;
  }
  await mkdir(dirname(first), { recursive: true, mode: 0o700 });
  // An agent that runs as root starts etcd as the owner of the directory.
  const { uid, gid } = await stat(walDir);
  await lchown(dirname(first), uid, gid);
  return first;
}

/** Moves the log that etcd created for this join into the WAL directory. Can be repeated. */
async function adoptFirstWal(walDir: string, id: string): Promise<void> {
  const first = firstWalOf(walDir, id);
  if (await pathExists(first)) await moveEntries(first, walDir, isWalEntry);
  await removeIfEmpty(first);
  await removeIfEmpty(dirname(first));
}

function firstWalOf(walDir: string, id: string): string {
  return join(walDir, `.lifeboat-${id}`, 'wal');
}
