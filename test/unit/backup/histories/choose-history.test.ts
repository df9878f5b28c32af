import fc from 'fast-check';
import { expect, test } from 'vitest';
import { newestFirst } from '../../../../src/backup/catalog/ranking/ranking.ts';
import { chainsOf } from '../../../../src/backup/histories/group-files.ts';
import { latestOnHost } from '../../../../src/backup/histories/latest-on-host.ts';
import { recordsOfHost } from '../../../../src/backup/histories/map-histories.ts';
import { findLatestCopy, storeFactsOf } from '../../../../src/backup/offsite/stored-copies/choose-copy.ts';
import type { Piece } from '../../../../src/backup/pieces/log-source.ts';
import { asAgentError } from '../../../../src/base/errors/agent-error.ts';
import type { LineageRecord } from '../../../../src/formats/cluster/generation.ts';
import { MADE_UP_ORIGIN } from '../../../../src/formats/cluster/history.ts';
import type { WantedPoint } from '../../../../src/formats/log/point.ts';
import type { ClaimFile } from '../../../../src/formats/offsite/store-claim.ts';
import type { SnapshotManifest } from '../../../../src/formats/snapshot/snapshot-manifest.ts';
import { fetchPointCommand } from '../../../../src/health/advice/commands/commands.ts';
import type { ClusterAssessment } from '../../../../src/health/assessment/assess-cluster.ts';
import { displacedHistoriesOf } from '../../../../src/health/assessment/members/displaced-histories.ts';
import type { HostEvidence } from '../../../../src/health/assessment/members/evidence.ts';
import { chooseReplay, chooseSource } from '../../../../src/recovery/sources/choose-source.ts';
import type { PointSurvey } from '../../../../src/recovery/sources/point-survey.ts';
import { withinHistory } from '../../../../src/recovery/sources/within-history.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { EVENTS, lineageOf, RELEASES, START_MS, World, type Line, type Step } from './history-world.ts';

/** With a number here, each run of the test plays other stories. */
const RUNS = Number(process.env['LIFEBOAT_HISTORY_RUNS']) || undefined;

const EPISODES: readonly (readonly Step['event'][])[] = [
  ['restore', 'undo'],
  ['by hand', 'accept'],
  ['by hand', 'accept', 'return'],
  ['by hand', 'accept', 'return', 'accept'],
];

/** Who asks: the hosts of the cluster, or new ones after all were lost. */
interface Asker {
  readonly name: string;
  readonly record: LineageRecord;
  readonly snapshots: readonly SnapshotManifest[];
  readonly pieces: readonly Piece[];
  readonly revision: number;
  readonly claim: ClaimFile;
}

function claimOf(createdMs: number, clusterIds: string[]): ClaimFile {
  return { version: 1, createdAt: new Date(createdMs).toISOString(), clusterIds };
}

function hostsOf({ record, snapshots, hostPieces: pieces, line }: World): Asker {
  const clusterIds = [...new Set(snapshots.flatMap(({ clusterId }) => clusterId ?? []))];
  return {
    name: 'the hosts',
    record,
    snapshots,
    pieces,
    revision: line.revision,
    claim: claimOf(START_MS, clusterIds),
  };
}

/** New hosts with the old URLs get the first cluster ID. Without etcd, they have none. */
function newHosts({ nowMs }: World, clusterId: string | undefined): Asker {
  const [origin, takenAt] = ['e'.repeat(64), new Date(nowMs + 20_000).toISOString()];
  const asker = {
    name: `new hosts of ${clusterId ?? 'no cluster'}`,
    pieces: [],
    revision: 1,
    claim: claimOf(nowMs, []),
  };
  if (clusterId === undefined) return { ...asker, record: { version: 1, generations: [] }, snapshots: [] };
  const histories = { present: { clusterId, origin }, ended: [] };
  const empty = sampleManifest({
    id: 'empty',
    clusterId,
    revision: 1,
    takenAt,
    history: { origin, index: 4 },
  });
  return { ...asker, record: { version: 1, clusterId, generations: [], histories }, snapshots: [empty] };
}

function askersOf(world: World): Asker[] {
  const ids = [world.snapshots[0]?.clusterId, 'e'.repeat(16), undefined];
  return [hostsOf(world), ...ids.map((clusterId) => newHosts(world, clusterId))];
}

function surveyOf(world: World, { record, snapshots, pieces, revision, claim }: Asker): PointSurvey {
  const { clusterId, generations, histories } = record;
  const member = clusterId && { clusterId, revision, hasQuorum: true };
  const hosts = [
    { agent: 'h1', histories, snapshots, etcd: member, data: member },
  ] as unknown as HostEvidence[];
  const displaced = displacedHistoriesOf(hosts, clusterId);
  const assessment = {
    hosts,
    clusterId,
    generations,
    displaced,
    newest: { revision },
  } as unknown as ClusterAssessment;
  const knownIds = new Set(snapshots.map(({ id }) => id));
  const facts = storeFactsOf(world, { claim: { file: claim } });
  const copies = facts.copies.map(({ manifest }) => manifest);
  const sound = snapshots.map((manifest) => ({ manifest, holders: ['h1'] }));
  return {
    hosts: { assessment, sound, knownIds, doubtOf: () => undefined },
    store: { copies, facts, highestRevision: 0 },
    snapshots: [...snapshots, ...copies.filter(({ id }) => !knownIds.has(id))],
    pieces: [...pieces, ...world.storedPieces],
    silent: [],
    failedReads: [],
    generations,
    lineage: lineageOf(record),
  };
}

interface Answer {
  /** The histories of all files that the answer uses. */
  readonly lines: readonly (Line | undefined)[];
  readonly revision: number | undefined;
  readonly notes: string;
}

function answer(world: World, survey: PointSurvey, wanted: WantedPoint, isDefault?: boolean): Answer {
  const chosen = withinHistory(survey, {
    wanted,
    mayBeForeign: true,
    isDefault,
    commandFor: fetchPointCommand,
  });
  const source = chooseSource(chosen, { wanted, mayCut: false });
  const reach = source.from === 'newest' ? chooseReplay(chosen, source.snapshot).reach : undefined;
  const { bases = [], pieces = [] } = ('route' in source ? source.route : reach?.route) ?? {};
  const snapshots = [
    ...('snapshot' in source ? [source.snapshot] : []),
    ...bases.map(({ manifest }) => manifest),
  ];
  const names = [...snapshots.map(({ id }) => id), ...pieces.map(({ name }) => name)];
  const lines = [...new Set(names.map((name) => world.lineOf.get(name)))];
  return { lines, revision: reach?.revisionAtMost, notes: chosen.notes.join(' ') };
}

/** Returns the answer, or those of the commands in its refusal. */
function answersOf<T>(world: World, ask: (choice?: string) => T, commands: RegExp): T[] {
  try {
    return [ask()];
  } catch (error) {
    const { message } = asAgentError(error);
    expect(world.needsChoice, `refused although nobody must choose: ${message}`).toBe(true);
    return [...message.matchAll(commands)].map(([, choice]) => ask(choice));
  }
}

const HISTORY_OPTION = /--history (\w+)/g;

function checkAsker(world: World, asker: Asker): void {
  const { line } = world;
  const survey = surveyOf(world, asker);
  const newest = expect.objectContaining({ lines: [line], revision: line.revision }) as Answer;
  const now = (history?: string): Answer => answer(world, survey, { by: 'now', history });
  expect(answersOf(world, now, HISTORY_OPTION), `--at now on ${asker.name}`).toContainEqual(newest);

  const plain = answer(world, survey, { by: 'now' }, true);
  const named = [...plain.notes.matchAll(HISTORY_OPTION)].map(([, history]) => now(history));
  expect(
    world.needsChoice ? [plain, ...named] : [plain],
    `the plain restore on ${asker.name}`,
  ).toContainEqual(newest);

  const byRevision = (history?: string): unknown =>
    answer(world, survey, { by: 'revision', revision: line.revision, history }).lines;
  expect(answersOf(world, byRevision, HISTORY_OPTION), `--revision on ${asker.name}`).toContainEqual([line]);

  for (const { atMs, line: served } of world.served) {
    // Without records, a second cluster and a restore that was undone look alike. So a note says which it is.
    const { lines, notes } = answer(world, survey, { by: 'time', atMs });
    const isNoted = asker.name !== 'the hosts' && served !== line && notes.includes('second cluster');
    if (!isNoted) expect(lines, `--at ${new Date(atMs).toISOString()} on ${asker.name}`).toEqual([served]);
  }

  const chooser = {
    lineage: lineageOf(asker.record),
    records: () => recordsOfHost(asker.record),
    recipients: [],
  };
  const listed = { copies: world.copies, unusable: [], pieces: world.storedPieces };
  const fetch = (id?: string): unknown => {
    const { manifest } =
      world.copies.find((copy) => copy.manifest.id === id) ??
      findLatestCopy(listed, { ...chooser, claim: { file: asker.claim } });
    return [world.lineOf.get(manifest.id), manifest.revision];
  };
  expect(answersOf(world, fetch, /snapshot fetch (\S+)/g), `fetch latest on ${asker.name}`).toContainEqual([
    line,
    line.revision,
  ]);
}

function expectTrueAnswers(world: World): void {
  for (const asker of askersOf(world)) checkAsker(world, asker);
  const { record, snapshots, line } = world;
  const sorted = newestFirst(snapshots, { lineage: lineageOf(record) });
  const { id, revision } = latestOnHost(sorted, { record, alarms: [], place: 'here' });
  expect([world.lineOf.get(id), revision], '`latest` on the host').toEqual([line, line.revision]);
}

function played(release: (typeof RELEASES)[number], isOld: boolean, events: readonly Step['event'][]): World {
  const world = new World(RELEASES.indexOf(release), isOld);
  for (const event of events) world.play({ event, choice: 0, writes: 2, seconds: 5 });
  return world;
}

test('each answer is the true history, or a refusal with a command that gives it', () => {
  const stepOf = (event: Step['event']): fc.Arbitrary<Step> =>
    fc.record({
      event: fc.constant(event),
      choice: fc.nat(5),
      writes: fc.constantFrom(0, 1, 7, 400),
      seconds: fc.constantFrom(5, 100, 3000),
    });
  // Single events seldom come in the order in which they affect each other.
  const episode = fc.oneof(
    ...[...EVENTS.map((event) => [event]), ...EPISODES].map((events) => fc.tuple(...events.map(stepOf))),
  );
  const start = fc.record({ release: fc.constantFrom(3, 2, 1, 0, 3, 2), isOld: fc.boolean() });
  fc.assert(
    fc.property(start, fc.array(episode, { maxLength: 5, size: 'max' }), ({ release, isOld }, steps) => {
      const world = new World(release, isOld);
      for (const each of steps.flat()) world.play(each);
      expectTrueAnswers(world);
    }),
    { numRuns: RUNS ?? 200, ...(RUNS === undefined && { seed: 1 }) },
  );
}, 600_000);

test.for([
  ['an old cluster, 0.3.0', '0.3.0', true, ['run', 'by hand', 'accept']],
  ['an old cluster', '0.4.0', true, ['run', 'by hand', 'accept']],
  ['a return that was accepted in turn', '0.4.0', false, ['run', 'by hand', 'accept', 'return', 'accept']],
  ['a second cluster', '0.4.0', false, ['take-over', 'run']],
  ['an undo', '0.4.0', false, ['restore', 'undo']],
] as const)('nobody must choose after the loss of all hosts: %s', ([, release, isOld, events]) => {
  const world = played(release, isOld, events);
  expectTrueAnswers(world);
});

test('a return that nobody accepted counts on the hosts, and new hosts get a command for each history', () => {
  const world = played('0.4.0', false, ['run', 'by hand', 'accept', 'return']);
  const now = (asker: Asker): Answer => answer(world, surveyOf(world, asker), { by: 'now' });
  expect(now(hostsOf(world)).lines).toEqual([world.line]);
  expect(() => now(newHosts(world, undefined))).toThrow(
    /nobody has chosen one.*--history \w+.*--history \w+/,
  );
});

test('disks of an old cluster that were put back stay another history when they pass the lost one', () => {
  const world = played('0.4.0', true, ['run', 'put back']);
  const revision = world.snapshots.at(-3)?.revision ?? 0;
  expect(() =>
    answer(world, surveyOf(world, newHosts(world, undefined)), { by: 'revision', revision }),
  ).toThrow('nobody has chosen one');
});

test.for([
  ['is still short of them', 0],
  ['has passed their revision', 1000],
] as const)('a machine that was put back does not get the writes that it lost, if it %s', ([, writes]) => {
  const { snapshots: stored, storedPieces } = played('0.4.0', true, ['run']);
  const [base = sampleManifest()] = stored;
  const { revision, history: { index = 0 } = {} } = base;
  const origin = MADE_UP_ORIGIN + '1'.repeat(48);
  const named = { ...base, history: { origin, index } };
  const later = (id: string, seconds: number, history: object): SnapshotManifest => ({
    ...base,
    id,
    takenAt: new Date((storedPieces.at(-1)?.lastMs ?? 0) + 1000 * seconds).toISOString(),
    revision: revision + writes,
    history: { ...history, index: index + writes },
  });
  // A member that has just joined again does not know the made-up origin yet.
  const snapshots = [...stored, named, later('after', 1, { origin }), later('rejoined', 2, {})];
  const chains = chainsOf({ snapshots, pieces: storedPieces });
  expect(chains.find((each) => each.origin === origin)).toMatchObject({
    snapshots: [{ id: base.id }, { id: 'after' }, { id: 'rejoined' }],
    pieces: [],
  });
  expect(chains.find((each) => each.origin === undefined)).toMatchObject({
    snapshots: stored,
    pieces: storedPieces,
  });
});

test.for([
  ['a restore by hand, seconds after the last piece,', 1000, 2],
  ['a member whose clock is ahead, while the pieces go on,', -1, 1],
] as const)('%s shows a lower raft index than an old cluster had', ([, afterMs, histories]) => {
  const { snapshots: stored, storedPieces: pieces } = played('0.4.0', true, ['run']);
  const [base = sampleManifest()] = stored;
  const { lastMs = 0, lastIndex = 0, revisionAtMost = 0 } = pieces.at(-1) ?? {};
  const named: SnapshotManifest = {
    ...base,
    id: 'named',
    agent: 'another',
    takenAt: new Date(lastMs + afterMs).toISOString(),
    revision: revisionAtMost,
    history: { origin: '1'.repeat(64), index: lastIndex - 1 },
  };
  expect(chainsOf({ snapshots: [...stored, named], pieces })).toHaveLength(histories);
});

test('a note names a second cluster, and an undo as its possible cause', () => {
  const world = played('0.4.0', false, ['take-over', 'run']);
  const survey = surveyOf(world, newHosts(world, undefined));
  for (const wanted of [{ by: 'now' }, { by: 'time', atMs: world.nowMs - 1000 }] as const)
    expect(answer(world, survey, wanted)).toMatchObject({
      lines: [world.line],
      notes: expect.stringMatching(/second cluster.*undone/) as string,
    });
});

test('`latest` passes over the earlier snapshots of a member that the alarm CORRUPT names', () => {
  const [sound, corrupt] = ['0000000000000001', '0000000000000002'];
  const alarms = [{ memberId: corrupt, alarm: 'CORRUPT' }];
  const snapshotOf = (id: string, second: number, changes: Partial<SnapshotManifest>): SnapshotManifest =>
    sampleManifest({ id, revision: second, takenAt: new Date(second * 1000).toISOString(), ...changes });
  const before = [
    snapshotOf('before the alarm', 3, { memberId: corrupt }),
    snapshotOf('sound', 2, { memberId: sound }),
  ];
  const all = [snapshotOf('with the alarm', 4, { memberId: corrupt, alarms }), ...before];
  const record = { version: 1 as const, generations: [] };
  const stored = { sizeBytes: 1, sha256: '', encoding: ['zstd'] as ['zstd'], by: 'h1', at: '' };
  const inStore = (manifests: SnapshotManifest[], known?: typeof alarms): string =>
    findLatestCopy(
      {
        copies: manifests.map((manifest) => ({ manifest: { ...manifest, stored }, storedAtMs: 0 })),
        unusable: [],
      },
      { lineage: () => 'unknown', recipients: [], alarms: known },
    ).manifest.id;

  expect(latestOnHost(before, { record, alarms, place: 'here' }).id).toBe('sound');
  expect(latestOnHost(all, { record, alarms: undefined, place: 'here' }).id).toBe('sound');
  expect([inStore(before, alarms), inStore(all), inStore(before)]).toEqual([
    'sound',
    'sound',
    'before the alarm',
  ]);
  expect(() => latestOnHost(before.slice(0, 1), { record, alarms, place: 'here' })).toThrow(
    'CORRUPT has named',
  );
});
