import type { RestorePlan } from '../../../src/formats/recovery/plan.ts';
import { isPlannedFile } from '../../../src/recovery/restore/plan/choose-snapshot.ts';
import { CallFailed } from '../accidents.ts';
import type { SimulatedSnapshots } from './simulated-snapshots.ts';
import { stepOn, type Signal, type SimulatedStep, type StepContext } from './simulated-step.ts';

/** The source of the plan's snapshot on a host, with the state that the agent keeps in memory. */
export interface SnapshotPlace {
  readonly host: string;
  readonly plan: RestorePlan;
  /** Returns the snapshots of a holder if its agent is reachable. */
  readonly reach: (holder: string) => SimulatedSnapshots | undefined;
  /** Whether this agent downloaded the snapshot since its start. */
  isReceived: boolean;
}

/**
 * The steps that build the staged member directory from the snapshot, as `restore/steps/prepare.ts`
 * does.
 */
export function prepareSteps(context: StepContext): SimulatedStep[] {
  return [fetchSnapshot(context), stage(context)];
}

function fetchSnapshot(context: StepContext): SimulatedStep {
  const { machine, place } = context;
  const { snapshot } = place.plan.decided;
  return stepOn(context, {
    name: 'fetch-snapshot',
    isDone: () => machine.snapshots.locate(snapshot) !== undefined,
    *run(signal) {
      yield* fetchFromHolders(context, signal);
      place.isReceived = true;
    },
  });
}

function* fetchFromHolders(
  { machine, place, comparesDownloads }: StepContext,
  signal: Signal,
): Generator<undefined, void, undefined> {
  const { snapshot, holders } = place.plan.decided;
  for (const holder of holders.filter((each) => each !== place.host)) {
    yield;
    if (signal.aborted) throw new CallFailed('CANCELLED', 'fetch-snapshot');
    const theirs = place.reach(holder);
    const copy = theirs?.get(snapshot.id);
    if (theirs === undefined || copy === undefined || !isPlannedFile(copy.manifest, snapshot)) continue;
    const bytes = theirs.serve(copy);
    if (!comparesDownloads || bytes.sha256 === snapshot.sha256) {
      machine.snapshots.store(copy.manifest, bytes);
      return;
    }
    // The holder verifies its own file, so that it does not offer a damaged file again.
    verifyAtHolder(theirs, snapshot.id);
  }
  throw new CallFailed('SNAPSHOT_UNKNOWN', `no host has a valid copy of ${snapshot.id}`);
}

function verifyAtHolder(theirs: SimulatedSnapshots, id: string): void {
  try {
    theirs.verify(id);
  } catch (error) {
    if (!(error instanceof CallFailed)) throw error;
  }
}

function isStaged({ machine }: StepContext): boolean {
  return machine.directories.has('staged.json');
}

function stage(context: StepContext): SimulatedStep {
  const { machine } = context;
  const { directories, options } = machine;
  return stepOn(context, {
    name: 'stage',
    isDone: () => isStaged(context),
    *run(signal) {
      yield;
      if (signal.aborted) throw new CallFailed('CANCELLED', 'stage');
      restoreIntoStaging(context);
      directories.put('staged-member', 'new');
      if (options.separateWal) directories.put('staged-wal', 'new');
      directories.sync();
      yield;
      directories.put('staged.json', 'mark');
      directories.sync();
    },
  });
}

/**
 * The agent compares the SHA-256 with the plan, and checks the restored revision. The real agent
 * compares a received file only when it arrives. The model also notices damage after that.
 */
function restoreIntoStaging(context: StepContext): void {
  const { machine, place, comparesCopies, comparesDownloads } = context;
  const { snapshot } = place.plan.decided;
  const copy = machine.snapshots.locate(snapshot);
  if (copy === undefined) throw new CallFailed('SNAPSHOT_UNKNOWN', `${snapshot.id} is missing`);
  const { bytes, manifest } = copy;
  const compares = place.isReceived ? comparesDownloads : comparesCopies;
  if (compares && bytes.sha256 !== snapshot.sha256) {
    machine.snapshots.verify(snapshot.id);
    throw new CallFailed('SNAPSHOT_HASH_MISMATCH', `the copy of ${snapshot.id} has another SHA-256`);
  }
  if (bytes.revision !== snapshot.revision)
    throw new CallFailed('SNAPSHOT_DAMAGED', `the staged database is at revision ${bytes.revision}`);
  machine.built = { sha256: bytes.sha256, grade: manifest.grade };
}
