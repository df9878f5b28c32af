import fc from 'fast-check';
import type { Lineage } from '../../../../src/backup/catalog/ranking/ranking.ts';
import type { KeepPolicy } from '../../../../src/backup/catalog/retention/keep-rules.ts';
import type * as retention from '../../../../src/backup/offsite/retention/copy-retention.ts';
import {
  dataNameOf,
  EXPIRED_NAME,
  manifestNameOf,
  nameIn,
  PIN_NAME,
} from '../../../../src/backup/offsite/store/copy-names.ts';
import type { OffsiteCopy } from '../../../../src/backup/offsite/store/offsite-copy.ts';
import { sortedFiles } from '../../../../src/backup/stores/remote/remote-name.ts';
import type { RemoteFile } from '../../../../src/backup/stores/remote/remote-store.ts';
import type { CopyManifest } from '../../../../src/formats/offsite/copy-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { anyPolicyUpTo } from '../catalog/any-policy.ts';

const DAY_MS = 86_400_000;
const STORE_NOW_MS = Date.parse('2026-12-23T18:00:00Z');
const [PRESENT, OLDER, OTHER] = ['00000000000000aa', '00000000000000bb', '00000000000000cc'];

export type Retention = Pick<
  typeof retention,
  | 'decideCopies'
  | 'findAssumedAbsent'
  | 'findAssumedManifests'
  | 'findGuards'
  | 'findLeftovers'
  | 'isRemovable'
  | 'whyNotNow'
  | 'RetentionFold'
>;

export interface Scene {
  readonly copies: readonly OffsiteCopy[];
  /** Of each pruner. */
  readonly policies: readonly [KeepPolicy, KeepPolicy];
  readonly older: Lineage;
  /** Which pruner does its next step. */
  readonly turns: readonly (0 | 1)[];
  /** For each pruner, after how many files the server ends the list without a sign. */
  readonly cuts: readonly [number, number];
  /** See `RetentionFold`. */
  readonly chunkCopies: number;
  /** An operator pins this copy before this turn. */
  readonly pin: { readonly copy: number; readonly turn: number };
}

export function copyOf(
  changes: Parameters<typeof sampleManifest>[0],
  marks: Partial<Omit<OffsiteCopy, 'manifest'>> = {},
): OffsiteCopy {
  const stored: CopyManifest['stored'] = {
    sizeBytes: 10,
    sha256: 'a'.repeat(64),
    encoding: ['zstd', 'age'],
    by: 'h1',
    at: '2026-12-01T10:00:00.000Z',
  };
  return { manifest: { ...sampleManifest(changes), stored }, storedAtMs: 0, ...marks };
}

// Clocks of hosts are right, or anything else.
const anyDate = fc
  .oneof(
    fc.nat({ max: 60 }).map((days) => new Date(STORE_NOW_MS - days * DAY_MS)),
    fc.date({ min: new Date('1970-01-01'), max: new Date('2040-01-01'), noInvalidDate: true }),
  )
  .map((date) => date.toISOString());

const anyCopy = fc
  .record({
    grade: fc.constantFrom('raw' as const, 'hashed' as const, 'hashed' as const, 'booted' as const),
    revision: fc.nat({ max: 12 }),
    takenAt: anyDate,
    clusterId: fc.constantFrom(PRESENT, OLDER, OTHER),
    storedAtMs: fc.constantFrom(0, 0, 0, STORE_NOW_MS - DAY_MS, STORE_NOW_MS),
    isForged: fc.nat({ max: 5 }).map((number) => number === 0),
    oddity: fc.constantFrom<Partial<OffsiteCopy>>(
      ...Array<object>(10).fill({}),
      { isFutureDated: true },
      { isArchived: true },
    ),
    isPinned: fc.nat({ max: 7 }).map((number) => number === 0),
    markedDaysAgo: fc.option(fc.integer({ min: -2, max: 5 }), { nil: undefined, freq: 5 }),
  })
  .map(({ isForged, isPinned, markedDaysAgo, storedAtMs, oddity, ...facts }) =>
    copyOf(facts, {
      storedAtMs,
      ...oddity,
      ...(isForged ? { signatureProblem: 'it is not signed' } : {}),
      ...(isPinned ? { pinReason: 'for an audit' } : {}),
      ...(markedDaysAgo === undefined ? {} : { expiredAtMs: STORE_NOW_MS - markedDaysAgo * DAY_MS }),
    }),
  );

const anyPolicy = anyPolicyUpTo(3);
const anyCut = fc.oneof(fc.constant(Infinity), fc.nat({ max: 36 }));

export const anyScene: fc.Arbitrary<Scene> = fc.record({
  copies: fc
    .array(anyCopy, { maxLength: 12 })
    .map((copies) =>
      copies.map((copy, index) => ({ ...copy, manifest: { ...copy.manifest, id: `s${index}` } })),
    ),
  policies: fc.tuple(anyPolicy, anyPolicy),
  older: fc.constantFrom<Lineage>('own', 'discarded', 'foreign'),
  turns: fc.array(fc.constantFrom(0 as const, 1 as const), { maxLength: 40 }),
  cuts: fc.tuple(anyCut, anyCut),
  chunkCopies: fc.constantFrom(1, 3, 1000),
  pin: fc.record({ copy: fc.nat({ max: 11 }), turn: fc.nat({ max: 40 }) }),
});

function lineageIn({ older }: Scene) {
  return ({ clusterId }: { readonly clusterId?: string | undefined }): Lineage =>
    clusterId === PRESENT ? 'own' : clusterId === OLDER ? older : 'foreign';
}

/** Returns what `listCopies` finds in the first files of the store. */
function listUpTo(store: ReadonlyMap<string, OffsiteCopy>, cut: number) {
  const files = sortedFiles(filesOf(store)).slice(0, cut);
  const has = (name: string): boolean => files.some((file) => file.name === name);
  const copies = [...store.values()]
    .filter(({ manifest }) => has(manifestNameOf(manifest.id)))
    .map(({ pinReason, ...copy }) =>
      pinReason !== undefined && has(nameIn(copy.manifest.id, PIN_NAME)) ? { ...copy, pinReason } : copy,
    );
  return { files, copies };
}

interface Pruner {
  readonly scene: Scene;
  readonly keep: KeepPolicy;
  readonly cut: number;
  readonly retention: Retention;
  /** Gets each removal of a copy that the rules keep with the whole list. */
  readonly mistakes: string[];
}

/** A pruner, step by step as `pruneCopies`. Each `yield` lets the other one continue. */
function* prune(
  store: Map<string, OffsiteCopy>,
  { scene, keep, cut, retention: rules, mistakes }: Pruner,
): Generator<undefined, void> {
  const lineage = lineageIn(scene);
  const listed = listUpTo(store, cut);
  const fold = new rules.RetentionFold({ keep, lineage }, scene.chunkCopies);
  for (const copy of listed.copies) fold.add(copy);
  const decisions = fold.end();
  const leftovers = rules.findLeftovers(listed, STORE_NOW_MS);
  const assumedAbsent = [
    ...rules.findAssumedAbsent(decisions, STORE_NOW_MS),
    ...rules.findAssumedManifests(leftovers, listed.files),
  ];
  if (filesOf(store).some(({ name }) => assumedAbsent.includes(name))) return;
  mistakes.push(...leftovers.map((name) => `${name}, a file of a copy`));
  // With wrong dates, it is chance what `within` keeps: it counts from the dates of the newest copies.
  const whole = [...store.values()];
  const kept = rules
    .decideCopies(whole, { keep: { ...keep, withinMs: undefined }, lineage })
    .flatMap(({ isKept, copy }) => (isKept ? [copy.manifest.id] : []));
  const guards = rules.findGuards(decisions);
  yield;
  for (const decision of decisions.filter((each) => rules.isRemovable(each, STORE_NOW_MS))) {
    const { id } = decision.copy.manifest;
    if (rules.whyNotNow(decision.copy, guards, filesOf(store)) === undefined) {
      store.delete(id);
      if (kept.includes(id)) mistakes.push(`${id}, which the rules keep`);
    }
    yield;
  }
}

function filesOf(store: ReadonlyMap<string, OffsiteCopy>): RemoteFile[] {
  return [...store.values()].flatMap(({ manifest, expiredAtMs, pinReason }) => {
    const file = (name: string, storedAtMs = 0): RemoteFile => ({ name, sizeBytes: 10, storedAtMs });
    return [
      file(manifestNameOf(manifest.id)),
      file(dataNameOf(manifest)),
      ...(expiredAtMs === undefined ? [] : [file(nameIn(manifest.id, EXPIRED_NAME), expiredAtMs)]),
      ...(pinReason === undefined ? [] : [file(nameIn(manifest.id, PIN_NAME))]),
    ];
  });
}

/** Lets two pruners work on one store at the same time. Returns what they must not have done. */
export function falseRemovals(scene: Scene, rules: Retention): string[] {
  const store = new Map(scene.copies.map((copy) => [copy.manifest.id, copy]));
  const mistakes: string[] = [];
  const pruners = ([0, 1] as const).map((index) =>
    prune(store, { scene, keep: scene.policies[index], cut: scene.cuts[index], retention: rules, mistakes }),
  );
  let pinned: string | undefined;
  for (const [turn, pruner] of [
    ...scene.turns,
    ...Array<0 | 1>(15).fill(0),
    ...Array<0 | 1>(15).fill(1),
  ].entries()) {
    const copy = turn === scene.pin.turn ? store.get(`s${scene.pin.copy}`) : undefined;
    if (copy !== undefined) {
      pinned = copy.manifest.id;
      store.set(pinned, { ...copy, pinReason: 'before the upgrade' });
    }
    pruners[pruner]?.next();
  }
  const removed = scene.copies.filter(({ manifest }) => !store.has(manifest.id));
  const lineage = lineageIn(scene);
  /** The highest revision of the own cluster, without a look at the order of the product. */
  const newest = (copies: Iterable<OffsiteCopy>, grades: readonly string[]): number =>
    Math.max(
      -1,
      ...[...copies]
        .filter(
          ({ manifest, signatureProblem }) => signatureProblem === undefined && lineage(manifest) === 'own',
        )
        .filter(({ isFutureDated, isArchived }) => !isFutureDated && !isArchived)
        .filter(({ manifest }) => grades.includes(manifest.grade))
        .map(({ manifest }) => manifest.revision),
    );
  const isLost = (grades: readonly string[]): boolean =>
    newest(store.values(), grades) < newest(scene.copies, grades);
  return [
    ...mistakes,
    ...(isLost(['hashed', 'booted']) ? ['the newest verified copy'] : []),
    ...(isLost(['booted']) ? ['the newest booted copy'] : []),
    ...(pinned !== undefined && !store.has(pinned) ? ['a pinned copy'] : []),
    ...removed.flatMap(({ manifest, signatureProblem, isFutureDated, expiredAtMs = Infinity }) => [
      ...(isFutureDated ? [`${manifest.id}, which is dated in the future`] : []),
      ...(signatureProblem === undefined ? [] : [`${manifest.id}, which is not signed`]),
      ...(expiredAtMs <= STORE_NOW_MS - DAY_MS ? [] : [`${manifest.id}, which was not marked for a day`]),
    ]),
  ];
}
