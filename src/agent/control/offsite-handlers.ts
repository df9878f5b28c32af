import { splitUnusable } from '../../backup/catalog/storage/unusable-snapshots.ts';
import { stateWith } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import { pushCopy } from '../../backup/offsite/copy-upload/push-copy.ts';
import { acceptClaim, claimToSend } from '../../backup/offsite/owner/exchange-claims.ts';
import {
  lookAtStore,
  recordClaim,
  refuseReader,
  requireRightToWrite,
} from '../../backup/offsite/owner/look-at-store.ts';
import type { CopyFacts } from '../../backup/offsite/retention/copy-retention.ts';
import { pinCopy, unpinCopy } from '../../backup/offsite/retention/pin-copy.ts';
import {
  pruneCopies,
  type Leftover,
  type PrunedCopy,
  type PrunedPieces,
} from '../../backup/offsite/retention/prune-copies.ts';
import { recipientsOf } from '../../backup/offsite/store/copy-recipients.ts';
import type { OffsiteContext } from '../../backup/offsite/store/offsite-context.ts';
import type { OffsiteCopy } from '../../backup/offsite/store/offsite-copy.ts';
import { fetchCopy } from '../../backup/offsite/stored-copies/fetch-copy.ts';
import { isUsable, listCopies } from '../../backup/offsite/stored-copies/list-copies.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import type { OFFSITE_METHODS } from '../../formats/offsite/offsite-methods.ts';
import { disputeOf } from '../../formats/snapshot/snapshot-dispute.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts, Offsite } from '../parts/agent-parts.ts';

export type OffsiteMethod = keyof typeof OFFSITE_METHODS;

type Parts = Pick<AgentParts, 'audit' | 'catalog' | 'log' | 'offsite'>;

/** Handles `lifeboat snapshot push` and `fetch`, and the commands with `--offsite`. */
export function offsiteHandlers(parts: Parts): Pick<ControlHandlers, OffsiteMethod> {
  const { catalog, log } = parts;
  const open = (): OffsiteContext => requireOffsite(parts).context;
  return {
    ...retentionHandlers(parts),
    'snapshot.list-offsite': async (_params, { signal }) => {
      const { copies, unusable } = await listCopies(open(), signal);
      return {
        copies: copies.map(listedOf),
        configuredRecipients: [...open().recipients],
        ...splitUnusable(unusable),
      };
    },
    'snapshot.push': async ({ id, fullSpeed }, options) => {
      const { context, state, lookNow } = requireOffsite(parts);
      const pushed = await pushCopy(context, id, { ...options, fullSpeed });
      // Look again if the agent's last attempt failed, or if its status knows no copy yet.
      if (state.waiting !== undefined || state.newestAt === undefined) lookNow();
      else if (pushed.isNew && id === 'latest') Object.assign(state, stateWith(pushed.manifest));
      delete state.waiting;
      // The store can have got its copy before the dispute.
      const disputed = disputeOf(
        await catalog.get(id === 'latest' ? pushed.manifest.id : id).catch(() => pushed.manifest),
      );
      return { ...pushed, ...(disputed === undefined ? {} : { disputed }) };
    },
    'snapshot.take-over-store': (params, { signal }) => takeOverStore(parts, params, signal),
    'snapshot.fetch': async ({ id: which, identities }, options) => {
      const fetched = await fetchCopy(open(), { which, identities }, options);
      const { id } = fetched.manifest;
      log.info({ id }, 'fetched an off-site copy');
      const isForeign = open().lineage(fetched.manifest) === 'foreign';
      return { ...fetched, ...(isForeign ? { isForeign } : {}), path: catalog.pathOf(id) };
    },
  };
}

/** The method with which the hosts of a cluster share the right to write to its store. */
export function offsiteMethods({ offsite }: Parts): Pick<PeerHandlers, 'offsite.exchange'> {
  return {
    'offsite.exchange': async (_peer, claim) => {
      if (offsite === undefined) return { clusterIds: [] };
      const { context, lookNow } = offsite;
      if ((await acceptClaim(context, claim)) && context.findings.current?.isReadOnly === true) lookNow();
      return claimToSend(context);
    },
  };
}

async function takeOverStore(
  parts: Parts,
  { dryRun, requestedBy }: { readonly dryRun: boolean; readonly requestedBy: string },
  signal: AbortSignal,
): Promise<ControlResult<'snapshot.take-over-store'>> {
  const { context, lookNow } = requireOffsite(parts);
  refuseReader(context);
  const { location, findings } = context;
  const { copies } = await lookAtStore(context, signal);
  const wasReadOnly = findings.current?.isReadOnly === true;
  if (!dryRun && wasReadOnly) {
    await parts.audit.append({ event: 'store-taken-over', location, requestedBy });
    await recordClaim(context, signal);
    await lookAtStore(context, signal);
    lookNow();
  }
  const [last] = copies.filter(isUsable).sort((a, b) => b.storedAtMs - a.storedAtMs);
  const lastCopy = last && {
    id: last.manifest.id,
    by: last.manifest.stored.by,
    storedAt: new Date(last.storedAtMs).toISOString(),
  };
  return { location, wasReadOnly, lastCopy };
}

/** @throws {AgentError} `REMOTE_MISCONFIGURED` */
function requireOffsite({ offsite }: Parts): Offsite {
  if (offsite !== undefined) return offsite;
  throw new AgentError('REMOTE_MISCONFIGURED', '`snapshots.offsite` is not set on this host');
}

type ListedCopy = ControlResult<'snapshot.list-offsite'>['copies'][number];

function listedOf(copy: OffsiteCopy): ListedCopy {
  const { manifest, signatureProblem, expiredAtMs, pinReason, isFutureDated, files, filesProblem } = copy;
  const recipients = recipientsOf(copy);
  const { signature: _, ...facts } = manifest;
  return {
    ...facts,
    ...(signatureProblem === undefined ? {} : { signatureProblem }),
    ...(expiredAtMs === undefined ? {} : { expiredAt: new Date(expiredAtMs).toISOString() }),
    ...(pinReason === undefined ? {} : { pinReason }),
    ...(recipients === undefined ? {} : { recipients: [...recipients] }),
    ...(files === undefined ? {} : { fileCount: files.count }),
    ...(filesProblem === undefined ? {} : { filesProblem }),
    ...(isFutureDated === undefined ? {} : { isFutureDated }),
  };
}

function retentionHandlers(
  parts: Parts,
): Pick<ControlHandlers, 'snapshot.prune-offsite' | 'snapshot.pin-offsite'> {
  const { audit, log } = parts;
  return {
    'snapshot.prune-offsite': async ({ dryRun, credentials, requestedBy }, { signal, onProgress }) => {
      const { context, keep, logWindowMs, openStore } = requireOffsite(parts);
      if (!dryRun) await requireRightToWrite(context, signal);
      const onRemoved = async ({ id, sha256, sizeBytes }: CopyFacts): Promise<void> => {
        const removed = { snapshot: id, sha256, sizeBytes, force: false, offsite: true } as const;
        await audit.append({ event: 'snapshot-deleted', ...removed, requestedBy });
        log.info({ id }, 'removed an expired off-site copy');
      };
      const store = openStore(credentials);
      const leftovers: Leftover[] = [];
      const onLeftover = (leftover: Leftover): void => {
        leftovers.push(leftover);
        if (!dryRun) log.info({ file: leftover.name }, 'removed an off-site file that belongs to no copy');
      };
      const onBatch = (done: number, total: number): void => {
        onProgress({ phase: `removing copies: ${done} of ${total}` });
      };
      let pieces: PrunedPieces | undefined;
      const onPieces = (sum: PrunedPieces, total: number): void => {
        pieces = sum;
        if (!dryRun) onProgress({ phase: `removing files of the log: ${sum.count} of ${total}` });
      };
      const request = { keep, logWindowMs, dryRun, onRemoved, onLeftover, onBatch, onPieces };
      const pruned = await pruneCopies({ ...context, store }, request, signal);
      return { snapshots: pruned.map(prunedOf), leftovers, pieces };
    },
    'snapshot.pin-offsite': async ({ id, reason, credentials, requestedBy }, { signal }) => {
      const { context, openStore } = requireOffsite(parts);
      await requireRightToWrite(context, signal);
      if (reason === undefined) await unpinCopy({ ...context, store: openStore(credentials) }, id, signal);
      else await pinCopy(context, { id, reason }, signal);
      const why = reason === undefined ? {} : { reason };
      await audit.append({ event: 'snapshot-pin', snapshot: id, offsite: true, requestedBy, ...why });
      return { id };
    },
  };
}

function prunedOf({
  manifest,
  fate,
  reasons,
}: PrunedCopy): ControlResult<'snapshot.prune'>['snapshots'][number] {
  const { id, takenAt, kind, method, grade, revision, stored } = manifest;
  const { sizeBytes } = stored;
  return { id, takenAt, kind, method, grade, revision, sizeBytes, fate, reasons: [...reasons] };
}
