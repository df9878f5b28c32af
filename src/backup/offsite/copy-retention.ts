import type { SnapshotManifest } from '../../formats/snapshot-manifest.ts';
import { canBeLatest } from '../catalog/grade.ts';
import {
  applyKeepRules,
  NEWEST_BOOTED,
  NEWEST_VERIFIED,
  type KeepDecision,
  type KeepPolicy,
} from '../catalog/keep-rules.ts';
import { newestFirst, type SnapshotOrder } from '../catalog/ranking.ts';
import { uncountedReason } from '../catalog/retention.ts';
import type { RemoteFile } from '../stores/remote-store.ts';
import {
  BOOTED_NAME,
  dataNameOf,
  EXPIRED_NAME,
  manifestNameOf,
  MARK_NAMES,
  nameIn,
  PIN_NAME,
} from './copy-names.ts';
import type { OffsiteCopies, OffsiteCopy } from './list-copies.ts';

const DAY_MS = 86_400_000;
/** How long a copy stays after it was marked. */
export const MARKED_MS = DAY_MS;
/**
 * The manifest follows its file within a day: then the agent gives up, and removes its part of the upload.
 * The date of an object is the start of its upload.
 */
const LEFTOVER_MS = 2 * DAY_MS;

export interface CopyRules extends Pick<SnapshotOrder, 'lineage'> {
  readonly keep: KeepPolicy;
}

export interface CopyDecision extends Omit<KeepDecision, 'manifest'> {
  readonly copy: OffsiteCopy;
}

/**
 * Decides for each copy whether to keep it, newest data first. `applyKeepRules` describes the rules. No
 * clock is read, so all hosts decide the same.
 *
 * The copies of all hosts count together, also those from before a restore. Copies of a cluster that
 * this host does not know count separately: after the loss of all hosts, they have the lost data, and
 * the copies of an empty new cluster must not replace them. Copies that no host of this cluster
 * signed do not count, and are not in the result.
 *
 * A false revision, or that of an earlier cluster with the same ID, can make all copies of the present
 * data look old. So the rules also apply to the times of the uploads, which no host can set, and the
 * last verified copy that each host stored stays.
 */
export function decideCopies(copies: readonly OffsiteCopy[], { keep, lineage }: CopyRules): CopyDecision[] {
  const trusted = copies.filter(({ signatureProblem }) => signatureProblem === undefined);
  const byId = new Map(trusted.map((copy) => [copy.manifest.id, copy]));
  const lastOfHosts = findLastOfHosts(trusted);
  const lines = new Map<string, OffsiteCopy[]>();
  for (const copy of trusted) {
    const isOwn = ['own', 'discarded'].includes(lineage(copy.manifest));
    const line = isOwn ? 'own' : (copy.manifest.clusterId ?? 'unknown');
    lines.set(line, [...(lines.get(line) ?? []), copy]);
  }
  return [...lines.values()].flatMap((line) => {
    const ordered = newestFirst(
      line.map(({ manifest }) => manifest),
      { lineage },
    );
    const uncounted = new Map(line.flatMap(pinOf));
    const decide = (manifests: readonly SnapshotManifest[]): KeepDecision[] =>
      applyKeepRules(manifests, keep, { uncounted, counted: new Map() });
    const uploads = decide(datedByStore(ordered.flatMap(({ id }) => byId.get(id) ?? [])));
    const uploadRules = new Map(uploads.map(({ manifest, reasons }) => [manifest.id, reasons]));
    return decide(ordered).flatMap(({ manifest, ...decision }) => {
      const copy = byId.get(manifest.id);
      if (copy === undefined) return [];
      if (decision.isKept) return [{ copy, ...decision }];
      const reasons = lastOfHosts.has(copy)
        ? [`last copy from ${copy.manifest.stored.by}`]
        : (uploadRules.get(manifest.id) ?? []).map((rule) => `${rule} by upload time`);
      return [{ copy, isKept: reasons.length > 0, reasons }];
    });
  });
}

/** Returns the manifests with the time of their upload as their date, the last upload first. */
function datedByStore(copies: readonly OffsiteCopy[]): SnapshotManifest[] {
  return copies
    .toSorted((a, b) => b.storedAtMs - a.storedAtMs)
    .map(({ manifest, storedAtMs }) => ({ ...manifest, takenAt: new Date(storedAtMs).toISOString() }));
}

function findLastOfHosts(trusted: readonly OffsiteCopy[]): Set<OffsiteCopy> {
  const last = new Map<string, OffsiteCopy>();
  for (const copy of trusted.filter(({ manifest }) => canBeLatest(manifest))) {
    const { by, at } = copy.manifest.stored;
    const other = last.get(by);
    if (other === undefined || Date.parse(at) > Date.parse(other.manifest.stored.at)) last.set(by, copy);
  }
  return new Set(last.values());
}

function pinOf({ manifest, pinReason }: OffsiteCopy): (readonly [id: string, reason: string])[] {
  const reason = pinReason === undefined ? uncountedReason(manifest) : `pinned: ${pinReason}`;
  return reason === undefined ? [] : [[manifest.id, reason]];
}

/**
 * Whether a copy may be removed: no rule keeps it, and a host marked it at least a day ago.
 *
 * @param storeNowMs - By the clock of the store, as the time of the mark.
 */
export function isRemovable({ isKept, copy }: CopyDecision, storeNowMs: number): boolean {
  return !isKept && copy.expiredAtMs !== undefined && storeNowMs - copy.expiredAtMs >= MARKED_MS;
}

/** Returns the copies that must exist while others are removed: the newest verified and the newest booted ones. */
export function findGuards(decisions: readonly CopyDecision[]): OffsiteCopy[] {
  return decisions
    .filter(({ reasons }) => reasons.includes(NEWEST_VERIFIED) || reasons.includes(NEWEST_BOOTED))
    .map(({ copy }) => copy);
}

/**
 * Returns the files that the list does not have, and that would prevent a removal if they existed. A
 * server can leave out files without a sign, so the caller asks for each of them.
 *
 * A copy that is absent needs no question: with fewer copies, the rules keep more of the others.
 */
export function findAssumedAbsent(
  decisions: readonly CopyDecision[],
  listed: Pick<OffsiteCopies, 'copies' | 'files'>,
  storeNowMs: number,
): string[] {
  const namesIn = (copies: readonly CopyDecision[], file: string): string[] =>
    copies.map(({ copy }) => nameIn(copy.manifest.id, file));
  const removable = decisions.filter((each) => isRemovable(each, storeNowMs));
  // With a pin, a kept copy would leave its place to another one.
  const kept = removable.length === 0 ? [] : decisions.filter(({ isKept }) => isKept);
  const assumed = new Set([
    ...namesIn([...removable, ...kept], PIN_NAME),
    ...namesIn(removable, BOOTED_NAME),
    ...findLeftovers(listed, storeNowMs).map((name) => manifestNameOf(name.split('/')[1] ?? '')),
  ]);
  for (const { name } of listed.files) assumed.delete(name);
  return [...assumed];
}

/**
 * Checks a decision again, with a new list of the directories of these copies.
 *
 * @returns Why the copy must stay. `undefined` if it can be removed.
 */
export function whyNotNow(
  { manifest }: OffsiteCopy,
  guards: readonly OffsiteCopy[],
  files: readonly Pick<RemoteFile, 'name' | 'sizeBytes'>[],
): string | undefined {
  const sizes = new Map(files.map(({ name, sizeBytes }) => [name, sizeBytes]));
  if (!sizes.has(manifestNameOf(manifest.id))) return 'somebody else removed it';
  if (sizes.has(nameIn(manifest.id, PIN_NAME))) return 'just pinned';
  if (!sizes.has(nameIn(manifest.id, EXPIRED_NAME))) return 'the mark is gone';
  const lost = guards.find(
    (guard) =>
      !sizes.has(manifestNameOf(guard.manifest.id)) ||
      sizes.get(dataNameOf(guard.manifest)) !== guard.manifest.stored.sizeBytes,
  );
  return lost === undefined ? undefined : `somebody removed the newer copy ${lost.manifest.id}`;
}

/**
 * Returns the names of files that belong to no copy and are old: of interrupted uploads and removals, and of
 * uploads that another host won.
 */
export function findLeftovers(
  { copies, files }: Pick<OffsiteCopies, 'copies' | 'files'>,
  storeNowMs: number,
): string[] {
  const names = new Set(files.map(({ name }) => name));
  const trusted = copies.filter(({ signatureProblem }) => signatureProblem === undefined);
  const dataNames = new Map(trusted.map(({ manifest }) => [manifest.id, dataNameOf(manifest)]));
  return files
    .filter(({ name, storedAtMs }) => {
      const [, id = '', file = ''] = name.split('/');
      if (storeNowMs - storedAtMs < LEFTOVER_MS) return false;
      const isData = /^[0-9a-f]{16}\.db\./.test(file);
      // A newer release can have other files. An unreadable manifest can belong to any file.
      if (!names.has(manifestNameOf(id))) return isData || MARK_NAMES.includes(file);
      return isData && dataNames.has(id) && dataNames.get(id) !== name;
    })
    .map(({ name }) => name);
}
