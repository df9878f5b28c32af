import { messageOf } from '../../base/errors/agent-error.ts';
import { walDirOf, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import { readWal } from '../../etcd/wal/read/read-wal.ts';
import { hasLog } from '../../etcd/wal/records/wal-entries.ts';
import type { KnownMember, LineageRecord } from '../../formats/cluster/generation.ts';
import type { PeerParams } from '../../formats/methods/peer-methods.ts';
import type { KnownMemberAnswer, MemberFacts } from '../../formats/recovery/membership.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';

interface Knowledge {
  readonly directories: DataDirectories;
  readonly history: { readonly record: LineageRecord };
  /** The status of the local member. */
  readonly facts: (signal: AbortSignal) => Promise<MemberFacts>;
}

/**
 * The mesh method `member.known`: a peer without data asks whether its host had a member before.
 *
 * The answer comes from the identities that the agents exchange, and from the member list. A member
 * that has started once has client URLs there.
 */
export async function answerKnownMember(
  { directories, history: { record }, facts }: Knowledge,
  { peer, asked }: { readonly peer: string; readonly asked: PeerParams<'member.known'> },
  signal: AbortSignal,
): Promise<KnownMemberAnswer> {
  const { etcd } = await facts(signal);
  const { clusterId, members } = membersOf(etcd, record);
  const entry = entryOf(asked, members);
  if (isAwaited(entry, etcd)) return { isAwaited: true };
  const recorded = record.peers?.[peer] ?? startedMember(clusterId, entry);
  if (recorded !== undefined) return { member: recorded };
  const problem = members.length > 0 ? undefined : await whyMembersMatter(directories, signal);
  return problem === undefined ? {} : { unknown: problem };
}

/** A cluster of one member has no quorum after `member add`, and cannot change until the second one starts. */
function isAwaited(entry: KnownMember | undefined, etcd: MemberFacts['etcd']): boolean {
  if (entry?.clientUrls.length !== 0) return false;
  return quorumOfMember(etcd) === 'yes' || (entry.name === '' && etcd?.members.length === 2);
}

/** Returns the members from etcd, or else the last known ones. */
function membersOf(
  etcd: MemberFacts['etcd'],
  { clusterId, members = [] }: LineageRecord,
): { readonly clusterId?: string | undefined; readonly members: readonly KnownMember[] } {
  return etcd === undefined || etcd.members.length === 0 ? { clusterId, members } : etcd;
}

function entryOf(
  { memberName, peerUrls }: { readonly memberName: string; readonly peerUrls: readonly string[] },
  members: readonly KnownMember[],
): KnownMember | undefined {
  const atUrl = members.find((member) => member.peerUrls.some((url) => peerUrls.includes(url)));
  return atUrl ?? members.find(({ name }) => name === memberName);
}

/** Returns `undefined` for a member that never started: it has no client URLs. */
function startedMember(clusterId: string | undefined, entry?: KnownMember): KnownMemberAnswer['member'] {
  if (clusterId === undefined || entry === undefined || entry.clientUrls.length === 0) return undefined;
  return { clusterId, memberId: entry.id };
}

/**
 * Without a member list, this host can answer only if it has no data, or if its cluster is so new
 * that it never had a leader. Returns the reason otherwise.
 */
async function whyMembersMatter(
  directories: DataDirectories,
  signal: AbortSignal,
): Promise<string | undefined> {
  const walDir = walDirOf(directories);
  if (!(await hasLog(walDir))) return undefined;
  try {
    const { clusterId, lastTerm, snapshotIndex } = await readWal(walDir, signal);
    // etcd writes the first members with term 1. The first election begins term 2.
    if (lastTerm <= 1 && snapshotIndex === 0) return undefined;
    return `it has data of cluster ${clusterId}, but does not know the members of this cluster`;
  } catch (error) {
    signal.throwIfAborted();
    return `it has data of etcd that it cannot read: ${messageOf(error)}`;
  }
}
