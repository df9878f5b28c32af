import { randomBytes } from 'node:crypto';
import { readFile } from 'node:fs/promises';
import { isDeepStrictEqual } from 'node:util';
import { asAgentError } from '../../base/agent-error.ts';
import { backoffMs } from '../../base/backoff.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/one-at-a-time.ts';
import { textToSign } from '../../formats/offsite/copy-manifest.ts';
import { signText } from '../../mesh/agent-signature.ts';
import { endorsementsPrefixOf } from './copy-names.ts';
import { knowsRightToWrite } from './look-at-store.ts';
import type { OffsiteContext } from './offsite-context.ts';
import { keysIn, readEndorsementsOf } from './read-endorsements.ts';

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
 * Calls `endorseAgents` after each change, until the signal is aborted. It does not wait for an upload or a restore.
 *
 * @param agents - Returns the present list of the agents.
 */
export async function keepAgentsEndorsed(
  context: OffsiteContext & { readonly log: Log },
  agents: () => string,
  signal: AbortSignal,
): Promise<void> {
  const { identity, clock, log } = context;
  let last = { lists: [] as unknown[], atMs: 0 };
  let failures = 0;
  while (!signal.aborted) {
    const lists = [agents(), identity.signers?.()];
    const isDue = !isDeepStrictEqual(lists, last.lists) || clock.now() - last.atMs > AGAIN_MS;
    let waitMs = LOOK_MS;
    try {
      if (isDue && knowsRightToWrite(context)) {
        await endorseAgents(context, signal);
        [last, failures] = [{ lists, atMs: clock.now() }, 0];
      }
    } catch (thrown) {
      if (thrown === signal.reason) return;
      const { code, message } = asAgentError(thrown);
      waitMs = backoffMs(failures++, RETRY);
      log.warn(
        { code, message, waitMs },
        'the list of agents could not be stored off-site. The agent tries again',
      );
    }
    await clock.sleep(waitMs, signal).catch(() => undefined);
  }
}
