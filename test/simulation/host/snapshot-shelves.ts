import { AgentError } from '../../../src/base/errors/agent-error.ts';
import type { HostFacts } from '../../../src/formats/recovery/host-facts.ts';
import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import type { SnapshotManifest } from '../../../src/formats/snapshot/snapshot-manifest.ts';
import {
  refuseUnverifiedSnapshot,
  type Candidate,
} from '../../../src/recovery/restore/plan/choose-snapshot.ts';
import type { PlanInput } from '../../../src/recovery/restore/plan/plan-request.ts';
import { sampleManifest } from '../../support/control-samples.ts';
import type { Rules } from '../rules.ts';
import type { SeededRandom } from '../seeded-random.ts';
import { SimulatedSnapshots } from './simulated-snapshots.ts';

export type Shelves = ReadonlyMap<string, SimulatedSnapshots>;

/** Verified by its trailer. At least one host has it in every run. */
const OLDER = sampleManifest({
  id: '20261123T140000Z-h1-r1200-abc122',
  revision: 1200,
  sha256: 'a0'.repeat(32),
});
const NEWER = sampleManifest({ revision: 1234, sha256: 'ab'.repeat(32) });
/** Copied from a database file, without a trailer. */
const COPIED: SnapshotManifest = {
  ...NEWER,
  kind: 'copied',
  hasTrailer: false,
  grade: 'raw',
  verifications: [],
};

/**
 * Stores copies of two snapshots on some of the hosts. The newer snapshot can be unverified, or can
 * have a failed verification on one host.
 */
export function stockShelves(random: SeededRandom, hosts: readonly string[]): Shelves {
  const shelves = new Map(hosts.map((host) => [host, new SimulatedSnapshots()]));
  const newer = random.chance(0.15) ? COPIED : NEWER;
  for (const manifest of [OLDER, newer]) {
    const requiredHost = random.pick(hosts);
    for (const [host, shelf] of shelves)
      if (host === requiredHost || random.chance(0.7)) shelf.store(manifest);
  }
  if (random.chance(0.25)) failVerification(random, shelves.get(random.pick(hosts)), newer);
  return shelves;
}

function failVerification(
  random: SeededRandom,
  shelf: SimulatedSnapshots | undefined,
  { id }: SnapshotManifest,
): void {
  if (random.chance(0.5)) shelf?.rot(id);
  shelf?.fail(id, random.chance(0.5) ? { ofContent: true } : {});
}

type Chosen = Pick<RestorePlan['decided'], 'snapshot' | 'holders' | 'skipHashCheck' | 'reason'>;

/**
 * Chooses a snapshot with the real code, either `latest` or the newer one by its ID. If the newer
 * one is refused, chooses `latest`.
 */
export function chooseFrom(shelves: Shelves, random: SeededRandom, choose: Rules['chooseSnapshot']): Chosen {
  const skipHashCheck = random.chance(0.3);
  const input: PlanInput = {
    snapshot: 'latest',
    skipHashCheck,
    discardCurrent: false,
    allowForeign: false,
    disarmAlarms: false,
    without: [],
    ...(skipHashCheck ? { reason: 'simulation' } : {}),
  };
  const named = { ...input, snapshot: { id: NEWER.id } };
  const chosen =
    (random.chance(0.3) ? chosenFor(named, shelves, choose) : undefined) ?? chosenFor(input, shelves, choose);
  if (chosen === undefined) throw new Error('no host has the older snapshot');
  return chosen;
}

function chosenFor(input: PlanInput, shelves: Shelves, choose: Rules['chooseSnapshot']): Chosen | undefined {
  const { skipHashCheck, reason } = input;
  try {
    const chosen = choose(input, factsOf(shelves), { clusterId: OLDER.clusterId, generations: [] });
    refuseUnverifiedSnapshot(input, chosen.manifest);
    return { ...planned(chosen), skipHashCheck, ...(reason === undefined ? {} : { reason }) };
  } catch (error) {
    if (!(error instanceof AgentError)) throw error;
    return undefined;
  }
}

/** Returns only the facts that the choice needs. */
function factsOf(shelves: Shelves): HostFacts[] {
  return [...shelves].map(
    ([agent, shelf]) => ({ agent, generations: [], snapshots: shelf.list() }) as unknown as HostFacts,
  );
}

function planned({ manifest, holders }: Candidate): Pick<Chosen, 'snapshot' | 'holders'> {
  const { id, sha256, sizeBytes, revision, hasTrailer, grade, takenAt, agent, clusterId, keyCount } =
    manifest;
  return {
    snapshot: {
      id,
      sha256,
      sizeBytes,
      revision,
      hasTrailer,
      grade,
      takenAt,
      takenBy: agent,
      ...(clusterId === undefined ? {} : { clusterId }),
      ...(keyCount === undefined ? {} : { keyCount }),
    },
    holders: [...holders],
  };
}
