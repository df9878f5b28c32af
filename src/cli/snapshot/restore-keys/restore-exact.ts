import { AgentError, asAgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { shellCommand } from '../../../base/text/shell-word.ts';
import { findPrefixes, PAGES_SEARCHED } from '../../../etcd/kubernetes/find-prefixes.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { LiveKey } from '../../../etcd/mvcc/live-keys/live-key.ts';
import { BUDGET_BYTES, liveKeys } from '../../../etcd/mvcc/live-keys/live-keys.ts';
import { clusterKeys, presentRevision } from '../../../recovery/keys/cluster-keys.ts';
import { comparabilityOf, type RunningCluster } from '../../../recovery/keys/compare-history.ts';
import type { KeyClient } from '../../../recovery/keys/compare-keys.ts';
import { planExact } from '../../../recovery/keys/plan-exact.ts';
import type { Planning, RestoreKeysPlan } from '../../../recovery/keys/plan-restore-keys.ts';
import { rangesOf, type Selection } from '../../../recovery/keys/selection.ts';
import type { Session } from '../../session.ts';
import { indent } from '../../terminal/table.ts';
import type { GuardedPlan } from './restore-namespace.ts';
import { openRestoreKeysSnapshot, type RestoreKeysSnapshot, type SnapshotInput } from './snapshot.ts';

export interface ExactInput {
  /** `--continue`: the snapshot that an interrupted run has kept. */
  readonly keptId: string | undefined;
}

interface ExactTask {
  readonly session: Session;
  readonly input: Pick<SnapshotInput, 'scratchDirectory'> & {
    readonly selection: Selection;
    readonly dryRun: boolean;
    readonly exact: ExactInput | undefined;
  };
  readonly etcd: KeyClient;
  readonly snapshot: RestoreKeysSnapshot;
  readonly cluster: RunningCluster;
}

const BUSY_WAIT_MS = 500;
const SOURCE_PIN = 'the source of an unfinished restore-keys --exact';

/** Removes the pin when it is disposed, unless `--continue` needs it. */
export interface SourcePin extends AsyncDisposable {
  isUnfinished: boolean;
}

/** Pins the source of `--exact`, because the snapshot for the way back can make it expire. */
export async function pinSource({ session, input, snapshot }: ExactTask): Promise<SourcePin> {
  const { manifest } = snapshot;
  const isNeeded =
    input.exact !== undefined &&
    !input.dryRun &&
    manifest?.id === snapshot.name &&
    (manifest.pin?.reason ?? SOURCE_PIN) === SOURCE_PIN;
  const request = { id: snapshot.name, requestedBy: session.surroundings.requestedBy };
  if (isNeeded)
    await session.call('snapshot.pin', { ...request, reason: SOURCE_PIN }).catch(refuseWithoutUndo);
  const pin: SourcePin = {
    isUnfinished: manifest?.pin !== undefined,
    async [Symbol.asyncDispose]() {
      if (!isNeeded || pin.isUnfinished) return;
      await session.call('snapshot.pin', request).catch((error: unknown) => {
        session.note([`warning: ${request.id} stays pinned: ${messageOf(error)}`]);
      });
    },
  };
  return pin;
}

/**
 * Returns a verified snapshot of the state before `--exact`. The plan is made against it, so it has
 * each value that the command replaces. `undefined` without `--exact`, and for a first dry run.
 *
 * @throws {AgentError} The errors of `snapshot save` and `openRestoreKeysSnapshot`.
 */
export async function openStateBefore(
  task: ExactTask,
  signal: AbortSignal,
): Promise<RestoreKeysSnapshot | undefined> {
  const { exact, dryRun, scratchDirectory } = task.input;
  if (exact === undefined || (dryRun && exact.keptId === undefined)) return undefined;
  const which = exact.keptId ?? (await savePresent(task, signal).catch(refuseWithoutUndo));
  const kept = await openRestoreKeysSnapshot(
    task.session,
    { which, scratchDirectory, allowDamaged: false },
    signal,
  );
  const revision = await presentRevision(task.etcd, rangesOf(task.input.selection), signal);
  if (comparabilityOf(kept.origin, { ...task.cluster, revision }).comparable) return kept;
  kept[Symbol.dispose]();
  throw new AgentError('USAGE', `${kept.name} is not a snapshot of the running cluster; nothing was written`);
}

async function savePresent({ session, etcd, input }: ExactTask, signal: AbortSignal): Promise<string> {
  // After this read, the local member has all acknowledged writes.
  await presentRevision(etcd, rangesOf(input.selection), signal);
  session.note(['Taking a snapshot of the present state, for the way back.']);
  for (;;) {
    try {
      return (await session.call('snapshot.save', { skipUnchanged: false }, { signal })).manifest?.id ?? '';
    } catch (error) {
      if (asAgentError(error).code !== 'SNAPSHOT_RUNNING') throw error;
    }
    await session.surroundings.clock.sleep(BUSY_WAIT_MS, signal);
  }
}

function refuseWithoutUndo(cause: unknown): never {
  if (!(cause instanceof AgentError)) throw cause;
  throw new AgentError(
    cause.code,
    `nothing was written, because --exact cannot keep the present state for an undo: ${cause.message}`,
    { cause, details: cause.details },
  );
}

/** Reads the selected keys of one of two snapshots, with the hashes of their values. */
export function hashedKeysOf(
  { file, revision }: RestoreKeysSnapshot,
  { selection, scratchDirectory }: ExactTask['input'],
  signal: AbortSignal,
): AsyncGenerator<LiveKey> {
  const options = {
    ranges: rangesOf(selection),
    scratchDirectory,
    hashValues: true,
    budgetBytes: BUDGET_BYTES / 2,
  };
  return liveKeys(file, { ...options, revision }, signal);
}

/** @throws {AgentError} The errors of `planExact`. */
export async function planExactly(
  task: ExactTask & { readonly kept: RestoreKeysSnapshot | undefined },
  planning: Planning,
  signal: AbortSignal,
): Promise<RestoreKeysPlan & Partial<GuardedPlan>> {
  const { input, etcd, snapshot, kept } = task;
  const ranges = rangesOf(input.selection);
  const keysOf = (side: RestoreKeysSnapshot): AsyncGenerator<LiveKey> => hashedKeysOf(side, input, signal);
  const found = await Promise.all(
    [snapshot, kept ?? []].flat().map(({ file }) => findPrefixes(file, PAGES_SEARCHED, signal)),
  );
  const present = kept === undefined ? clusterKeys(etcd, { ranges }, signal) : keysOf(kept);
  const plan = await planExact({
    ...planning,
    selection: input.selection,
    wanted: keysOf(snapshot),
    present,
    kubernetesPrefixes: found.flat(),
  });
  // The way back from an interrupted run can select a prefix that is empty on both sides.
  const unmet = plan.writes.count > 0 ? { keys: [], prefixes: [] } : plan.unmet;
  for (const each of plan.writes.count > 0 ? [...plan.unmet.keys, ...plan.unmet.prefixes] : [])
    task.session.note([`warning: neither the snapshot nor the cluster has a key for ${keyText(each)}`]);
  return { ...plan, unmet, ...(kept && { beforeWrite: () => keepWayBack(task, kept) }) };
}

async function keepWayBack(
  { session, input, snapshot }: ExactTask,
  kept: RestoreKeysSnapshot,
): Promise<void> {
  const pin = {
    id: kept.name,
    reason: 'the state before restore-keys --exact',
    requestedBy: session.surroundings.requestedBy,
  };
  await session.call('snapshot.pin', pin).catch(refuseWithoutUndo);
  const { keys, prefixes } = input.selection;
  const selected = [
    // A dash would begin an option.
    ...keys.map((key) => keyText(key).replace(/^-/, String.raw`\x2d`)),
    ...prefixes.flatMap((prefix) => ['--prefix', keyText(prefix)]),
  ];
  const typed = (...words: string[]): string => `${session.commandPrefix} snapshot ${shellCommand(words)}`;
  const leadingTo = ({ name, revision }: RestoreKeysSnapshot, ...more: string[]): string =>
    typed('restore-keys', name, ...selected, '--revision', `${revision}`, '--exact', ...more);
  const commands = { undo: leadingTo(kept), continue: leadingTo(snapshot, '--continue', kept.name) };
  session.print({ kind: 'kept', snapshot: kept.name, revision: kept.revision, ...commands }, () => [
    '',
    `The present state is kept until you run \`${typed('unpin', kept.name)}\`.`,
    'To go back to it:',
    ...indent([commands.undo]),
    'To continue after an interruption:',
    ...indent([commands.continue]),
  ]);
  // A pipe can hold the lines back, and a kill would then lose them.
  await new Promise((resolve) => {
    session.surroundings.terminal.stdout.write('', resolve);
  });
}
