import type { CopyManifest } from '../../../formats/offsite/copy-manifest.ts';
import type { SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { newestFirst, type SnapshotOrder } from '../../catalog/ranking/ranking.ts';
import {
  applyKeepRules,
  NEWEST_BOOTED,
  NEWEST_VERIFIED,
  type KeepDecision,
  type KeepPolicy,
} from '../../catalog/retention/keep-rules.ts';
import { HAS_LOST_DATA, uncountedReason } from '../../catalog/retention/retention.ts';
import { canBeLatest } from '../../catalog/verify/grade.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import {
  BOOTED_NAME,
  dataNameOf,
  EXPIRED_NAME,
  isOfStoredFile,
  manifestNameOf,
  MARK_NAMES,
  MARKED_MS,
  nameIn,
  PIN_NAME,
} from '../store/copy-names.ts';
import type { OffsiteCopy } from '../store/offsite-copy.ts';

const DAY_MS = 86_400_000;
/**
 * The manifest follows its file within a day: then the agent gives up, and removes its part of the upload.
 * The date of an object is the start of its upload.
 */
const LEFTOVER_MS = 2 * DAY_MS;
/** A decision for so many copies needs a few MiB. */
const CHUNK_COPIES = 1000;

export interface CopyRules extends Pick<SnapshotOrder, 'lineage'> {
  readonly keep: KeepPolicy;
}

export interface CopyDecision extends Omit<KeepDecision, 'manifest'> {
  readonly copy: OffsiteCopy;
}

/** What `prune` shows of a copy, and needs to remove it. */
export type CopyFacts = Pick<
  CopyManifest,
  'id' | 'takenAt' | 'kind' | 'method' | 'grade' | 'revision' | 'sha256' | 'sizeBytes' | 'stored'
>;

/** A `CopyDecision` without most of the manifest. */
export interface Verdict extends Omit<CopyDecision, 'copy'> {
  readonly copy: { readonly manifest: CopyFacts } & {
    readonly [K in 'expiredAtMs' | 'pinReason' | 'bootedMark']?: OffsiteCopy[K] | undefined;
  };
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
 *
 * A copy that is dated in the future or archived has no effect on the others. It stays, unless it was
 * marked before it was archived.
 */
export function decideCopies(copies: readonly OffsiteCopy[], rules: CopyRules): CopyDecision[] {
  const trusted = copies.filter(({ signatureProblem }) => signatureProblem === undefined);
  const dated = trusted.filter(({ isFutureDated }) => !isFutureDated);
  const readable = dated.filter(({ isArchived }) => !isArchived);
  const archived = readable.length === dated.length ? [] : applyRules(dated, rules);
  return [
    ...applyRules(readable, rules),
    ...archived
      .filter(({ copy }) => copy.isArchived)
      .map(({ copy, isKept }) => keptIf(copy, isKept || copy.expiredAtMs === undefined, 'archived')),
    ...trusted
      .filter(({ isFutureDated }) => isFutureDated)
      .map((copy) => keptIf(copy, true, 'dated in the future')),
  ];
}

function keptIf(copy: OffsiteCopy, isKept: boolean, reason: string): CopyDecision {
  return { copy, isKept, reasons: isKept ? [reason] : [] };
}

function applyRules(copies: readonly OffsiteCopy[], { keep, lineage }: CopyRules): CopyDecision[] {
  const byId = new Map(copies.map((copy) => [copy.manifest.id, copy]));
  const lastOfHosts = findLastOfHosts(copies);
  const lines = new Map<string, OffsiteCopy[]>();
  for (const copy of copies) {
    const isOwn = ['own', 'ended', 'discarded'].includes(lineage(copy.manifest));
    const name = isOwn ? 'own' : (copy.manifest.clusterId ?? 'unknown');
    const line = lines.get(name) ?? [];
    line.push(copy);
    lines.set(name, line);
  }
  return [...lines.values()].flatMap((line) => {
    const ordered = newestFirst(
      line.map(({ manifest }) => manifest),
      { lineage },
    );
    const ends = findEnds(ordered.filter((manifest) => lineage(manifest) === 'ended'));
    const uncounted = new Map(line.flatMap(pinOf));
    const decide = (manifests: readonly SnapshotManifest[]): KeepDecision[] =>
      applyKeepRules(manifests, keep, { uncounted, counted: new Map() });
    const uploads = decide(datedByStore(ordered.flatMap(({ id }) => byId.get(id) ?? [])));
    const uploadRules = new Map(uploads.map(({ manifest, reasons }) => [manifest.id, reasons]));
    return decide(ordered).flatMap(({ manifest, ...decision }) => {
      const copy = byId.get(manifest.id);
      if (copy === undefined) return [];
      if (decision.isKept) return [{ copy, ...decision }];
      if (ends.has(manifest)) return [{ copy, isKept: true, reasons: [HAS_LOST_DATA] }];
      const reasons = lastOfHosts.has(copy)
        ? [`last copy from ${copy.manifest.stored.by}`]
        : (uploadRules.get(manifest.id) ?? []).map((rule) => `${rule} by upload time`);
      return [{ copy, isKept: reasons.length > 0, reasons }];
    });
  });
}

/** Returns the newest verified copy of each history that had a write. */
function findEnds(newestFirst: readonly SnapshotManifest[]): Set<SnapshotManifest> {
  const usable = newestFirst.filter((manifest) => canBeLatest(manifest) && manifest.revision > 1);
  return new Set(
    new Map(usable.toReversed().map((manifest) => [manifest.history?.origin, manifest])).values(),
  );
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
    const { by } = copy.manifest.stored;
    const other = last.get(by);
    if (other === undefined || isStoredLater(copy.manifest, other.manifest)) last.set(by, copy);
  }
  return new Set(last.values());
}

/** Revision and ID make the result independent of the order of the list. */
function isStoredLater(a: CopyManifest, b: CopyManifest): boolean {
  const difference = Date.parse(a.stored.at) - Date.parse(b.stored.at) || a.revision - b.revision;
  return difference === 0 ? a.id > b.id : difference > 0;
}

function pinOf({ manifest, pinReason, bootedMark }: OffsiteCopy): (readonly [id: string, reason: string])[] {
  const unknown = bootedMark === 'unreadable' ? `${BOOTED_NAME} cannot be read` : undefined;
  const reason = pinReason === undefined ? (uncountedReason(manifest) ?? unknown) : `pinned: ${pinReason}`;
  return reason === undefined ? [] : [[manifest.id, reason]];
}

/**
 * `decideCopies` for any number of trusted copies. With fewer copies, the rules keep more of the others. So
 * what they do not keep in a part of the list, they do not keep in the whole, and its manifest can go.
 */
export class RetentionFold {
  readonly #rules: CopyRules;
  readonly #chunkCopies: number;
  readonly #expired: Verdict[] = [];
  #open: OffsiteCopy[] = [];
  #keptCount = 0;

  constructor(rules: CopyRules, chunkCopies = CHUNK_COPIES) {
    this.#rules = rules;
    this.#chunkCopies = chunkCopies;
  }

  /** @param copy - In the order of the IDs, which is that of the dates. */
  add(copy: OffsiteCopy): void {
    // The chunks grow with the kept copies. Otherwise, rules that keep all would take quadratic time.
    if (this.#open.push(copy) < 2 * this.#keptCount + this.#chunkCopies) return;
    const decisions = decideCopies(this.#open, this.#rules);
    this.#open = decisions.filter(({ isKept }) => isKept).map((each) => each.copy);
    this.#keptCount = this.#open.length;
    for (const each of decisions.toReversed()) if (!each.isKept) this.#expired.push(verdictOf(each));
  }

  /** Returns the decisions for the last chunk and the kept copies, then the earlier ones. Each newest first. */
  end(): Verdict[] {
    return [...decideCopies(this.#open, this.#rules).map(verdictOf), ...this.#expired.toReversed()];
  }
}

function verdictOf({ copy, isKept, reasons }: CopyDecision): Verdict {
  return { copy: briefOf(copy), isKept, reasons };
}

export function briefOf({ manifest, expiredAtMs, pinReason, bootedMark }: OffsiteCopy): Verdict['copy'] {
  const { id, takenAt, kind, method, grade, revision, sha256, sizeBytes, stored } = manifest;
  const facts = { id, takenAt, kind, method, grade, revision, sha256, sizeBytes, stored };
  return { manifest: facts, expiredAtMs, pinReason, bootedMark };
}

/**
 * Whether a copy may be removed: no rule keeps it, and a host marked it at least a day ago.
 *
 * @param storeNowMs - By the clock of the store, as the time of the mark.
 */
export function isRemovable({ isKept, copy }: Verdict, storeNowMs: number): boolean {
  return !isKept && copy.expiredAtMs !== undefined && storeNowMs - copy.expiredAtMs >= MARKED_MS;
}

/** Returns the copies that must exist while others are removed: the newest verified and the newest booted ones. */
export function findGuards(decisions: readonly Verdict[]): Verdict['copy'][] {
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
export function* findAssumedAbsent(decisions: readonly Verdict[], storeNowMs: number): Iterable<string> {
  if (!decisions.some((each) => isRemovable(each, storeNowMs))) return;
  for (const decision of decisions) {
    const { manifest, pinReason, bootedMark } = decision.copy;
    const goes = isRemovable(decision, storeNowMs);
    // With a pin, a kept copy would leave its place to another one.
    if ((goes || decision.isKept) && pinReason === undefined) yield nameIn(manifest.id, PIN_NAME);
    if (goes && bootedMark === undefined) yield nameIn(manifest.id, BOOTED_NAME);
  }
}

/** Like `findAssumedAbsent`: returns the manifests that would show that these files are no leftovers. */
export function findAssumedManifests(leftovers: readonly string[], files: readonly RemoteFile[]): string[] {
  const manifests = new Set(leftovers.map((name) => manifestNameOf(name.split('/')[1] ?? '')));
  for (const { name } of files) manifests.delete(name);
  return [...manifests];
}

/**
 * Checks a decision again, with a new list of the directories of these copies.
 *
 * @returns Why the copy must stay. `undefined` if it can be removed.
 */
export function whyNotNow(
  { manifest }: Verdict['copy'],
  guards: readonly Verdict['copy'][],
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
  { copies, files }: { readonly copies: readonly OffsiteCopy[]; readonly files: readonly RemoteFile[] },
  storeNowMs: number,
): string[] {
  const names = new Set(files.map(({ name }) => name));
  const trusted = copies.filter(({ signatureProblem }) => signatureProblem === undefined);
  const manifests = new Map(trusted.map(({ manifest }) => [manifest.id, manifest]));
  return files
    .filter(({ name, storedAtMs }) => {
      const [, id = '', file = ''] = name.split('/');
      if (storeNowMs - storedAtMs < LEFTOVER_MS) return false;
      const isOfUpload = /^[0-9a-f]{16}\.(db\.|files\.|json$)/.test(file);
      // A newer release can have other files. An unreadable manifest can belong to any file.
      if (!names.has(manifestNameOf(id))) return isOfUpload || MARK_NAMES.includes(file);
      const manifest = manifests.get(id);
      return isOfUpload && manifest !== undefined && !isOfStoredFile(manifest, name);
    })
    .map(({ name }) => name);
}
