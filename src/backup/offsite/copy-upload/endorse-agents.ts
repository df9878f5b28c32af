import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { OneAtATime } from '../../../base/tasks/one-at-a-time.ts';
import type { RepeatedJob } from '../../../base/tasks/repeat.ts';
import { textToSign } from '../../../formats/offsite/copy-manifest.ts';
import { signText } from '../../../mesh/agent-signature.ts';
import { knowsRightToWrite } from '../owner/look-at-store.ts';
import { keysIn, readEndorsementsOf } from '../signatures/read-endorsements.ts';
import { endorsementsPrefixOf } from '../store/copy-names.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';

/** A host can be lost soon after it has invited another one. */
const LOOK_MS = 1000;
/** An operator can have emptied the store. */
const AGAIN_MS = 6 * 3_600_000;
const RETRY = { firstMs: 2000, longestMs: 300_000 };

/** The doctor and the loop would store the same list twice. */
const writes = new OneAtATime();

/**
 * Stores which agents this host knows and distrusts, unless the store has this endorsement. Does nothing if the agents
 * do not know each other by their keys. The caller has the right to write.
 *
 * @throws {AgentError} The errors of `RemoteCalls` and `signText`.
 */
export async function endorseAgents(
  { store, identity, clock }: OffsiteContext,
  signal: AbortSignal,
): Promise<void> {
  const { tls, self } = identity;
  if (tls?.isPinned !== true) return;
  await writes.run(async () => {
    const agents = await readFile(tls.caFile, 'utf8');
    const distrusted = identity.signers?.().distrusted ?? [];
    const keys = keysIn(agents);
    // The present key of an agent is its first one.
    const own = keys.find(({ name }) => name === self);
    if (own === undefined) return;
    await store.inSession(signal, async (session) => {
      const stored = await readEndorsementsOf(session, own, new Map());
      if (stored.some((each) => isDeepStrictEqual([each.keys, each.distrusted], [keys, distrusted]))) return;
      const document = { format: 1, agents, distrusted, by: self, at: new Date(clock.now()).toISOString() };
      const signature = await signText(textToSign(document), identity);
      // Nobody can take a random name in advance.
      const name = `${endorsementsPrefixOf(own.certificateSha256)}${randomBytes(8).toString('hex')}.json`;
      await session.putIfAbsent(name, `${JSON.stringify({ ...document, signature }, undefined, 2)}\n`);
    });
  });
}

/**
 * Calls `endorseAgents` after each change. It does not wait for an upload or a restore.
 *
 * @param agents - Returns the present list of the agents.
 */
export function keepAgentsEndorsed(context: OffsiteContext, agents: () => string): RepeatedJob {
  const { identity, clock } = context;
  let last = { lists: [] as unknown[], atMs: 0 };
  const step = async (signal: AbortSignal): Promise<number | 'skipped'> => {
    const lists = [agents(), identity.signers?.()];
    const isDue = !isDeepStrictEqual(lists, last.lists) || clock.now() - last.atMs > AGAIN_MS;
    if (!isDue || !knowsRightToWrite(context)) return 'skipped';
    await endorseAgents(context, signal);
    last = { lists, atMs: clock.now() };
    return LOOK_MS;
  };
  return { what: 'store the list of agents off-site', everyMs: LOOK_MS, retry: RETRY, step };
}
