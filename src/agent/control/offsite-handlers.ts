import { splitUnusable } from '../../backup/catalog/unusable-snapshots.ts';
import { fetchCopy } from '../../backup/offsite/fetch-copy.ts';
import { listCopies, type OffsiteCopy } from '../../backup/offsite/list-copies.ts';
import type { OffsiteContext } from '../../backup/offsite/offsite-context.ts';
import { pinCopy, unpinCopy } from '../../backup/offsite/pin-copy.ts';
import { pruneCopies, type Leftover, type PrunedCopy } from '../../backup/offsite/prune-copies.ts';
import { pushCopy } from '../../backup/offsite/push-copy.ts';
import { AgentError } from '../../base/agent-error.ts';
import type { ControlResult } from '../../formats/control.ts';
import type { CopyManifest } from '../../formats/offsite/copy-manifest.ts';
import type { OFFSITE_METHODS } from '../../formats/offsite/offsite-methods.ts';
import { disputeOf } from '../../formats/snapshot-dispute.ts';
import type { AgentParts, Offsite } from '../agent-parts.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';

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
        ...splitUnusable(unusable),
      };
    },
    'snapshot.push': async ({ id, fullSpeed }, options) => {
      const pushed = await pushCopy(open(), id, { ...options, fullSpeed });
      // The store can have got its copy before the dispute.
      const disputed = disputeOf(await catalog.get(pushed.manifest.id).catch(() => pushed.manifest));
      return { ...pushed, ...(disputed === undefined ? {} : { disputed }) };
    },
    'snapshot.fetch': async ({ id: which, identities }, options) => {
      const fetched = await fetchCopy(open(), { which, identities }, options);
      const { id } = fetched.manifest;
      log.info({ id }, 'fetched an off-site copy');
      return { ...fetched, path: catalog.pathOf(id) };
    },
  };
}

/** @throws {AgentError} `REMOTE_MISCONFIGURED` */
function requireOffsite({ offsite }: Parts): Offsite {
  if (offsite !== undefined) return offsite;
  throw new AgentError('REMOTE_MISCONFIGURED', '`snapshots.offsite` is not set on this host');
}

type ListedCopy = ControlResult<'snapshot.list-offsite'>['copies'][number];

function listedOf({ manifest, signatureProblem, expiredAtMs, pinReason }: OffsiteCopy): ListedCopy {
  const { signature: _, ...facts } = manifest;
  return {
    ...facts,
    ...(signatureProblem === undefined ? {} : { signatureProblem }),
    ...(expiredAtMs === undefined ? {} : { expiredAt: new Date(expiredAtMs).toISOString() }),
    ...(pinReason === undefined ? {} : { pinReason }),
  };
}

function retentionHandlers(
  parts: Parts,
): Pick<ControlHandlers, 'snapshot.prune-offsite' | 'snapshot.pin-offsite'> {
  const { audit, log } = parts;
  return {
    'snapshot.prune-offsite': async ({ dryRun, credentials, requestedBy }, { signal }) => {
      const { context, keep, openStore } = requireOffsite(parts);
      const onRemoved = async ({ id, sha256, sizeBytes }: CopyManifest): Promise<void> => {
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
      const request = { keep, dryRun, onRemoved, onLeftover };
      const pruned = await pruneCopies({ ...context, store }, request, signal);
      return { snapshots: pruned.map(prunedOf), leftovers };
    },
    'snapshot.pin-offsite': async ({ id, reason, credentials, requestedBy }, { signal }) => {
      const { context, openStore } = requireOffsite(parts);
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
