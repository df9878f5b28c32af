import type { LogArchive } from '../../backup/archive/log-archive.ts';
import { hasSameName } from '../../backup/archive/piece-names.ts';
import type { Catalog } from '../../backup/catalog/catalog.ts';
import { isReceived } from '../../backup/catalog/ranking/ranking.ts';
import { asAgentError } from '../../base/errors/agent-error.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import { withOwnSignal } from '../../base/time/time-limit.ts';
import { compareHistories, type CommittedEnd } from '../../formats/cluster/history.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { Mesh } from '../../mesh/mesh.ts';
import type { HistoryWatch } from './history-watch.ts';

interface Parts {
  readonly archive: LogArchive | undefined;
  readonly catalog: Catalog;
  readonly histories: HistoryWatch;
  readonly mesh: Pick<Mesh, 'links'>;
  readonly call: CallAgent;
}

const PEER_TIMEOUT_MS = 5000;

/**
 * Returns a function that compares the member's log with what the peers have stored. After
 * `--force-new-cluster` on a member that was behind, only they have the entries that it lacks.
 * A fork begins with an election, so each peer is asked once for each term and connection.
 */
export function forkFinder(parts: Parts): (signal: AbortSignal) => Promise<void> {
  const { archive, mesh } = parts;
  const compared = new Map<string | undefined, string>();
  const find = async (signal: AbortSignal): Promise<void> => {
    if (archive?.state.isCurrent !== true) return;
    const { chain, lastTerm } = archive.state;
    const links = mesh.links().filter(({ state }) => state === 'connected');
    // Without a peer, the copies of their snapshots on this host are compared.
    for (const { peer, since } of [...links, { peer: undefined, since: 0 }]) {
      const occasion = JSON.stringify([chain, lastTerm, since]);
      if (
        compared.get(peer) !== occasion &&
        (await withOwnSignal(signal, (own) => compareWith({ ...parts, archive }, peer, own)))
      )
        compared.set(peer, occasion);
    }
  };
  const searches = new OneAtATime();
  return (signal) => searches.run(() => find(signal));
}

/** Returns false if the comparison must be repeated. */
async function compareWith(
  parts: Parts & { readonly archive: LogArchive },
  peer: string | undefined,
  signal: AbortSignal,
): Promise<boolean> {
  const { archive, histories } = parts;
  const { chain } = archive.state;
  const ends = await readEnds(parts, peer, signal).catch((error: unknown) =>
    asAgentError(error).retryable ? undefined : [],
  );
  if (ends === undefined || chain === undefined) return false;
  const ended = histories.known?.ended ?? [];
  const end = ends.find(
    (each) =>
      compareHistories(each, chain) !== 'other' &&
      !ended.some((one) => compareHistories(one, each) !== 'other' && !hasSameName(each, chain)),
  );
  return end === undefined || (await histories.compare(end, signal)) !== 'unknown';
}

/** Returns the end of a peer's pieces, or those of the copies on this host, the newest first. */
async function readEnds(
  { archive, call, catalog }: Parts,
  peer: string | undefined,
  signal: AbortSignal,
): Promise<CommittedEnd[]> {
  if (peer !== undefined) {
    const { end } = await call(peer, 'history.end', {}, { timeoutMs: PEER_TIMEOUT_MS, signal });
    return end === undefined ? [] : [end];
  }
  return (await catalog.list())
    .filter((each) => isReceived(each) && each.history?.origin === archive?.state.chain?.origin)
    .flatMap(({ clusterId, revision, history = {} }) =>
      clusterId === undefined || history.index === undefined
        ? []
        : [{ clusterId, origin: history.origin, lastIndex: history.index, link: history.link, revision }],
    );
}
