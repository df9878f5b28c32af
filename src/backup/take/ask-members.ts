import type { HashAnswer } from '../../formats/cluster/member-agreement.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { Comparison, ScopedHash } from './compare-hashes.ts';
import { hashMember, type HashContext } from './hash-member.ts';

/** The other agents. */
export interface Peers {
  readonly names: readonly string[];
  readonly call: CallAgent;
}

interface Question {
  readonly own: ScopedHash;
  readonly peers: Peers;
  /** The size of the database, which a peer may have to read. */
  readonly sizeBytes: number;
  readonly signal: AbortSignal;
}

const MIN_TIMEOUT_MS = 20_000;
/** 10 MB each second, for a slow disk. */
const BYTES_PER_MS = 10_000;

/** How long a peer may take to hash a database of this size. */
export function answerTimeoutMs(sizeBytes: number): number {
  return MIN_TIMEOUT_MS + Math.ceil(sizeBytes / BYTES_PER_MS);
}

/**
 * Compares a hash of this host with those of the other members. If members are behind, also
 * compares at their revision: a member that skipped a write is always behind.
 *
 * @returns `undefined` if no other member has a hash for the same scope.
 */
export async function askMembers(context: HashContext, question: Question): Promise<Comparison | undefined> {
  const { own, signal } = question;
  const { comparison, behindAt } = await askOnce(context, question);
  if (behindAt === undefined) return comparison;
  const earlier = await context.etcd
    .status(signal)
    .then((status) => hashMember(context, status, { revision: behindAt }, signal))
    .catch(() => undefined);
  if (earlier?.memberId !== own.memberId || earlier.clusterId !== own.clusterId) return comparison;
  const second = (await askOnce(context, { ...question, own: earlier })).comparison;
  return second?.hashes.some(({ hash }) => hash !== earlier.hash) === true ? second : comparison;
}

async function askOnce(
  { settings, clock, etcd }: HashContext,
  { own: { memberId, hash, ...scope }, peers, sizeBytes, signal }: Question,
): Promise<{ comparison?: Comparison; behindAt?: number }> {
  const limits = { timeoutMs: answerTimeoutMs(sizeBytes), signal };
  const answers = await Promise.all(
    peers.names.map(async (agent) => ({
      agent,
      ...(await peers.call(agent, 'member.hash', scope, limits).catch((): HashAnswer => ({}))),
    })),
  );
  const others = answers.flatMap(({ agent, hashed }) => (hashed === undefined ? [] : [{ agent, ...hashed }]));
  // A learner does not decide between voting members.
  const abstains =
    new Set(others.map((each) => each.hash)).size > 1 &&
    (await etcd.status(signal).catch(() => undefined))?.isLearner === true;
  const all = abstains ? others : [{ agent: settings.agent, memberId, hash }, ...others];
  // Two agents can be configured for the same member.
  const hashes = all
    .filter((each, index) => all.findIndex((other) => other.memberId === each.memberId) === index)
    .sort((a, b) => (a.agent < b.agent ? -1 : 1));
  const behind = answers.flatMap(({ behindAt }) => behindAt ?? []);
  return {
    ...(hashes.length > 1
      ? { comparison: { ...scope, at: new Date(clock.now()).toISOString(), hashes } }
      : {}),
    ...(behind.length > 0 ? { behindAt: Math.min(...behind) } : {}),
  };
}
