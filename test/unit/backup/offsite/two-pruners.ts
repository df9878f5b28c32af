import fc from 'fast-check';
import type { KeepPolicy } from '../../../../src/backup/catalog/keep-rules.ts';
import type { Lineage } from '../../../../src/backup/catalog/ranking.ts';
import {
  dataNameOf,
  EXPIRED_NAME,
  manifestNameOf,
  nameIn,
  PIN_NAME,
} from '../../../../src/backup/offsite/copy-names.ts';
import type * as retention from '../../../../src/backup/offsite/copy-retention.ts';
import type { OffsiteCopy } from '../../../../src/backup/offsite/list-copies.ts';
import type { RemoteFile } from '../../../../src/backup/stores/remote-store.ts';
import type { CopyManifest } from '../../../../src/formats/offsite/copy-manifest.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { anyPolicyUpTo } from '../catalog/any-policy.ts';

const DAY_MS = 86_400_000;
const STORE_NOW_MS = Date.parse('2026-12-23T18:00:00Z');
const [PRESENT, OLDER, OTHER] = ['00000000000000aa', '00000000000000bb', '00000000000000cc'];

export type Retention = Pick<typeof retention, 'decideCopies' | 'findGuards' | 'isRemovable' | 'whyNotNow'>;

export interface Scene {
  readonly copies: readonly OffsiteCopy[];
  /** Of each pruner. */
  readonly policies: readonly [KeepPolicy, KeepPolicy];
  readonly older: Lineage;
  /** Which pruner does its next step. */
  readonly turns: readonly (0 | 1)[];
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
    markedDaysAgo: fc.option(fc.integer({ min: -2, max: 5 }), { nil: undefined, freq: 5 }),
  })
  .map(({ isForged, markedDaysAgo, storedAtMs, ...facts }) =>
    copyOf(facts, {
      storedAtMs,
      ...(isForged ? { signatureProblem: 'it is not signed' } : {}),
      ...(markedDaysAgo === undefined ? {} : { expiredAtMs: STORE_NOW_MS - markedDaysAgo * DAY_MS }),
    }),
  );

const anyPolicy = anyPolicyUpTo(3);

export const anyScene: fc.Arbitrary<Scene> = fc.record({
  copies: fc
    .array(anyCopy, { maxLength: 12 })
    .map((copies) =>
      copies.map((copy, index) => ({ ...copy, manifest: { ...copy.manifest, id: `s${index}` } })),
    ),
  policies: fc.tuple(anyPolicy, anyPolicy),
  older: fc.constantFrom<Lineage>('own', 'discarded', 'foreign'),
  turns: fc.array(fc.constantFrom(0 as const, 1 as const), { maxLength: 40 }),
  pin: fc.record({ copy: fc.nat({ max: 11 }), turn: fc.nat({ max: 40 }) }),
});

function lineageIn({ older }: Scene) {
  return ({ clusterId }: { readonly clusterId?: string | undefined }): Lineage =>
    clusterId === PRESENT ? 'own' : clusterId === OLDER ? older : 'foreign';
}

/** A pruner, step by step as `pruneCopies`. Each `yield` lets the other one continue. */
function* prune(
  store: Map<string, OffsiteCopy>,
  { scene, keep, retention: rules }: { scene: Scene; keep: KeepPolicy; retention: Retention },
): Generator<undefined, void> {
  const decisions = rules.decideCopies([...store.values()], { keep, lineage: lineageIn(scene) });
  const guards = rules.findGuards(decisions);
  yield;
  for (const decision of decisions.filter((each) => rules.isRemovable(each, STORE_NOW_MS))) {
    const problem = rules.whyNotNow(decision.copy, guards, filesOf(store));
    if (problem === undefined) store.delete(decision.copy.manifest.id);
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
  const pruners = scene.policies.map((keep) => prune(store, { scene, keep, retention: rules }));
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
        .filter(({ manifest }) => grades.includes(manifest.grade))
        .map(({ manifest }) => manifest.revision),
    );
  const isLost = (grades: readonly string[]): boolean =>
    newest(store.values(), grades) < newest(scene.copies, grades);
  return [
    ...(isLost(['hashed', 'booted']) ? ['the newest verified copy'] : []),
    ...(isLost(['booted']) ? ['the newest booted copy'] : []),
    ...(pinned !== undefined && !store.has(pinned) ? ['a pinned copy'] : []),
    ...removed.flatMap(({ manifest, signatureProblem, expiredAtMs = Infinity }) => [
      ...(signatureProblem === undefined ? [] : [`${manifest.id}, which is not signed`]),
      ...(expiredAtMs <= STORE_NOW_MS - DAY_MS ? [] : [`${manifest.id}, which was not marked for a day`]),
    ]),
  ];
}
