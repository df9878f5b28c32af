import type { Membership } from '../../etcd/mvcc/buckets/membership.ts';
import type { LogTail } from '../../etcd/wal/read/log-tail.ts';
import { parseEtcdMember } from '../../formats/cluster/etcd-member.ts';

interface LogOfMember {
  readonly tail: Pick<LogTail, 'configuration' | 'changes'>;
  /** The last raft index that the member knew to be committed. */
  readonly commitIndex: number;
  /** The last raft index in the database. */
  readonly appliedIndex: number;
  /** The member list in the database. It can contain members from before a restore. */
  readonly database: Pick<Membership, 'members' | 'removedMemberIds'>;
}

interface LastMember {
  readonly id: string;
  readonly isLearner?: boolean;
}

type Change = LogTail['changes'][number];
type Urls = ReadonlyMap<string, readonly string[]>;

/**
 * Returns the members of the last configuration in a log, or `undefined` if the log does not contain it.
 *
 * etcd refuses some changes only after they were committed, for example a second member with the same peer URL. And it
 * often writes the commit index of the last change later. The database shows which of these changes etcd applied.
 */
export function lastMembers(log: LogOfMember): LastMember[] | undefined {
  const { configuration, changes } = log.tail;
  if (configuration === undefined) return undefined;
  const members = new Map(configuration.members.map(({ id, isLearner }) => [id, isLearner]));
  const urls = new Map(log.database.members.map(({ id, peerUrls }) => [id, peerUrls]));
  for (const change of changes) {
    const { action, memberId } = change;
    if (!wasApplied(change, log, members, urls)) continue;
    if (action === 'remove') members.delete(memberId);
    else if (action !== 'update') members.set(memberId, action === 'add-learner');
    if (!urls.has(memberId)) urls.set(memberId, urlsOf(change));
  }
  return [...members].map(([id, isLearner]) => (isLearner ? { id, isLearner } : { id }));
}

function wasApplied(
  change: Change,
  { database, commitIndex, appliedIndex }: LogOfMember,
  members: ReadonlyMap<string, boolean>,
  urls: Urls,
): boolean {
  const { action, memberId, index } = change;
  const isPromotion = action === 'add' && members.has(memberId);
  if (isInDatabase(database, change, isPromotion)) return true;
  if (index > Math.max(commitIndex, appliedIndex)) return false;
  if (isPromotion) return true;
  return index > appliedIndex && !isUrlTaken(change, members, urls);
}

function isInDatabase(
  { members, removedMemberIds }: LogOfMember['database'],
  { action, memberId }: Change,
  isPromotion: boolean,
): boolean {
  if (removedMemberIds.includes(memberId)) return true;
  if (action === 'remove') return false;
  const stored = members.find(({ id }) => id === memberId);
  return stored !== undefined && !(isPromotion && stored.isLearner);
}

/** etcd: server/etcdserver/api/membership/cluster.go, ValidateConfigurationChange. */
function isUrlTaken(change: Change, members: ReadonlyMap<string, boolean>, urls: Urls): boolean {
  if (change.action === 'remove' || change.action === 'update') return false;
  const wanted = urlsOf(change);
  return [...members.keys()].some((id) => urls.get(id)?.some((url) => wanted.includes(url)) === true);
}

function urlsOf({ context }: Change): readonly string[] {
  return parseEtcdMember(context)?.peerUrls ?? [];
}
