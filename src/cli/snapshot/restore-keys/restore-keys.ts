import { keepYoungGenerationSmall } from '../../../agent/garbage-collection.ts';
import { etcdOptions } from '../../../agent/parts/settings.ts';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { formatCount, formatCounted } from '../../../base/text/units.ts';
import { connectEtcd, type EtcdClient } from '../../../etcd/client/client.ts';
import { keyText } from '../../../etcd/mvcc/changes/key-text.ts';
import type { RestoreKeysNote } from '../../../formats/host/audit-record.ts';
import type { WantedPoint } from '../../../formats/log/point.ts';
import type { Config } from '../../../host/config/sections/config-schema.ts';
import { findDeletionToUndo } from '../../../recovery/keys/before-deletion.ts';
import { NewerKeys } from '../../../recovery/keys/cluster-keys.ts';
import {
  comparabilityOf,
  type Comparability,
  type RunningCluster,
} from '../../../recovery/keys/compare-history.ts';
import { planRepair } from '../../../recovery/keys/plan-repair.ts';
import {
  planRestoreKeys,
  type KeyPlan,
  type Planning,
  type RestoreKeysPlan,
} from '../../../recovery/keys/plan-restore-keys.ts';
import { readCluster } from '../../../recovery/keys/read-cluster.ts';
import type { Selection } from '../../../recovery/keys/selection.ts';
import { writePlanned, type WriteReport } from '../../../recovery/keys/write-planned.ts';
import { callAgent } from '../../control-client.ts';
import { READER_GONE_EXIT_STATUS } from '../../exit-status.ts';
import type { Session } from '../../session.ts';
import { interruptedBy, SIGNAL_EXIT_STATUS } from '../../stop-signals.ts';
import { confirmChange, requirePrompt, type Consequences } from '../../terminal/confirm.ts';
import { snapshotFor } from '../choose/point-options.ts';
import { openRestoreKeysOutput, type RestoreKeysOutput } from './output.ts';
import {
  hashedKeysOf,
  openStateBefore,
  pinSource,
  planExactly,
  type ExactInput,
  type SourcePin,
} from './restore-exact.ts';
import { NamespaceRestore, type GuardedPlan, type NamespaceInput } from './restore-namespace.ts';
import { openRestoreKeysSnapshot, type RestoreKeysSnapshot, type SnapshotInput } from './snapshot.ts';

export interface RestoreKeysInput {
  /** A path, an ID, `latest`, or a point in time, of which the agent makes a snapshot. */
  readonly which: string | WantedPoint;
  /** Empty with `namespace`. */
  readonly selection: Selection;
  readonly namespace: NamespaceInput | undefined;
  readonly exact: ExactInput | undefined;
  /** The snapshot with wrong values, from which the cluster was restored. */
  readonly insteadOf?: string | undefined;
  readonly revision?: number;
  readonly scratchDirectory: string;
  readonly beforeDeletion: boolean;
  readonly missingOnly: boolean;
  readonly overwrite: boolean;
  readonly leased: boolean;
  readonly allowDamaged: boolean;
  readonly dryRun: boolean;
  readonly yes: boolean;
}

/**
 * Shows the plan, asks for confirmation, and writes the keys to the configured etcd. Needs an agent only for a point in time, and for `--exact`.
 *
 * @returns The exit status.
 * @throws {AgentError} `RESTORE_KEYS_CONFLICT`, `KEY_UNKNOWN`, `NAMESPACE_UNKNOWN`, `NAMESPACE_REFUSED`, `SNAPSHOT_DAMAGED`,
 *   `USAGE` and `CANCELLED` before anything was written; `RESTORE_KEYS_INCOMPLETE`, `OBJECTS_VANISHED`;
 *   the errors of reading the snapshot and of `EtcdClient`.
 */
export async function restoreKeys(session: Session, input: RestoreKeysInput): Promise<number> {
  const { signals, endNow, stdoutGone } = session.surroundings;
  requirePrompt(session, input.dryRun || input.yes, 'use --yes, or --dry-run to see the keys first');
  keepYoungGenerationSmall();
  const config = await session.readConfig();
  using stop = interruptedBy(['SIGTERM', 'SIGINT'], signals, () => {
    endNow(1);
  });
  const planning = AbortSignal.any([stop.signal, stdoutGone]);
  const etcd = connectEtcd(etcdOptions(config));
  try {
    const report = await planAndWrite({ session, input, etcd, config }, { planning, writing: stop.signal });
    // With a namespace, a signal also cuts the second look.
    const isCut = report !== undefined && (report.remaining > 0 || input.namespace !== undefined);
    return isCut && stop.received !== undefined ? SIGNAL_EXIT_STATUS[stop.received] : 0;
  } catch (error) {
    if (!planning.aborted || !isCancellation(error)) throw error;
    if (stop.received === undefined) return READER_GONE_EXIT_STATUS;
    throw new AgentError('CANCELLED', 'interrupted; nothing was written', { cause: error });
  } finally {
    etcd.close();
  }
}

/** A signal cancels only the planning. A started write finishes its transaction. */
function isCancellation(error: unknown): boolean {
  return !(error instanceof AgentError) || error.code === 'CANCELLED';
}

interface RestoreKeysTask {
  readonly session: Session;
  readonly input: RestoreKeysInput;
  readonly etcd: EtcdClient;
  readonly config: Config;
}

/** @returns What was written; `undefined` after a dry run. */
async function planAndWrite(
  { session, input, etcd, config }: RestoreKeysTask,
  signals: { readonly planning: AbortSignal; readonly writing: AbortSignal },
): Promise<WriteReport | undefined> {
  // Read the cluster first: without it, verifying the snapshot would be wasted time.
  const cluster = await readCluster(etcd, signals.planning);
  const namespace = input.namespace && new NamespaceRestore({ session, etcd, input: input.namespace });
  const findDeletion: SnapshotInput['findDeletion'] = (opened) =>
    namespace?.findDeletion(opened, input.scratchDirectory, signals.planning) ??
    findDeletionToUndo(opened.file, { ...input, etcd }, signals.planning);
  const which = await snapshotFor(session, input.which, { signal: signals.planning });
  const wanted = { ...input, which, ...(input.beforeDeletion ? { findDeletion } : {}) };
  using snapshot = await openRestoreKeysSnapshot(session, wanted, signals.planning);
  const lineage = unlessRepair(input, comparabilityOf(snapshot.origin, cluster));
  const { endpoint } = config.etcd;
  const output = openRestoreKeysOutput(session, {
    input,
    snapshot,
    cluster: { ...cluster, endpoint },
    lineage,
  });
  const opened = { session, input, etcd, snapshot, output, namespace, cluster };
  await using pin = await pinSource(opened);
  using kept = await openOtherSide(opened, signals.planning);
  const task: Task = { ...opened, kept, pin };
  const plan = await showPlan(task, lineage, signals.planning);
  if (input.dryRun) return undefined;
  if (plan.writes.count === 0) return await write(task, plan, signals.writing);
  if (cluster.isFull) throw new AgentError('ETCD_NO_SPACE', 'the cluster refuses writes: alarm NOSPACE');
  const consequences = consequencesOf(plan, `cluster ${cluster.clusterId} at ${endpoint}`);
  await confirmChange(session, { consequences, question: questionOf(input), yes: input.yes });
  await plan.beforeWrite?.(signals.planning);
  const report = await write(task, plan, signals.writing);
  if (report.revision !== undefined && report.remaining === 0)
    await plan.afterWrite?.(report.revision, signals.writing);
  return report;
}

/** A repair compares no revisions, so it needs no warning about them. */
function unlessRepair({ insteadOf }: RestoreKeysTask['input'], found: Comparability): Comparability {
  return insteadOf === undefined ? found : { comparable: true };
}

function openOtherSide(
  task: Omit<Task, 'kept' | 'pin'>,
  signal: AbortSignal,
): Promise<RestoreKeysSnapshot | undefined> {
  const { insteadOf: which, scratchDirectory, allowDamaged } = task.input;
  if (which === undefined) return openStateBefore(task, signal);
  return openRestoreKeysSnapshot(task.session, { which, scratchDirectory, allowDamaged }, signal);
}

/** Only the plan for a namespace has guards. */
type Plan = RestoreKeysPlan & Partial<GuardedPlan>;

interface Task {
  readonly session: Session;
  readonly input: RestoreKeysInput;
  readonly etcd: EtcdClient;
  readonly snapshot: RestoreKeysSnapshot;
  /** With `--exact`: the state before the writes. With `--instead-of`: that snapshot. */
  readonly kept: RestoreKeysSnapshot | undefined;
  readonly output: RestoreKeysOutput;
  readonly namespace: NamespaceRestore | undefined;
  readonly cluster: RunningCluster;
  readonly pin: SourcePin;
}

async function showPlan(task: Task, { comparable }: Comparability, signal: AbortSignal): Promise<Plan> {
  const { session, input, etcd, snapshot, output, namespace } = task;
  const display = session.openProgress();
  display?.show({ phase: 'comparing' });
  let plan: Plan;
  try {
    const { overwrite, missingOnly, leased } = input;
    const rules = { overwrite, missingOnly, leased, comparable };
    const planning = { source: snapshot.source, etcd, rules, onKey: output.key };
    plan = await (namespace?.plan(snapshot, planning, signal) ??
      (input.exact === undefined ? planAndCount : planExactly)(task, planning, signal));
  } finally {
    display?.clear();
  }
  requireMet(plan.unmet, snapshot.name, input);
  output.plan(plan);
  await plan.review?.(signal);
  const { conflict } = plan.counts;
  if (conflict === 0) return plan;
  const values = conflict === 1 ? '1 key has another value' : `${conflict} keys have other values`;
  throw new AgentError('RESTORE_KEYS_CONFLICT', `${values} in the cluster`, {
    details: { conflicts: conflict },
  });
}

async function planAndCount(
  { session, input, etcd, output, snapshot, kept }: Task,
  planning: Planning,
  signal: AbortSignal,
): Promise<Plan> {
  if (kept !== undefined) {
    const [right, wrong] = [hashedKeysOf(snapshot, input, signal), hashedKeysOf(kept, input, signal)];
    return await planRepair({ ...planning, right, wrong, readWrong: kept.source.read }, signal);
  }
  const newer = new NewerKeys(etcd, input.selection, signal);
  const onKey = (each: KeyPlan): Promise<void> => newer.pass(each.key).then(() => output.key(each));
  const plan = await planRestoreKeys(input.selection, { ...planning, onKey }, signal);
  const newerCount = await newer.pass();
  if (newer.problem === undefined) return { ...plan, newerCount };
  session.note([`warning: keys that only the cluster has stay, and were not counted: ${newer.problem}`]);
  return plan;
}

/** Rejects keys and prefixes that the snapshot does not contain: they are probably typing errors. */
function requireMet(
  { keys, prefixes }: Selection,
  snapshot: string,
  { beforeDeletion }: RestoreKeysInput,
): void {
  if (keys.length + prefixes.length === 0) return;
  const missing = [
    ...keys.map((key) => `no key ${keyText(key)}`),
    ...prefixes.map((prefix) => (prefix.length === 0 ? 'no keys' : `no key with prefix ${keyText(prefix)}`)),
  ];
  const shown = missing.slice(0, MOST_NAMED).join(', ');
  const more = missing.length > MOST_NAMED ? `, and ${missing.length - MOST_NAMED} more` : '';
  const older = beforeDeletion
    ? '. A compaction can have removed the deleted values. Use an older snapshot'
    : '';
  throw new AgentError('KEY_UNKNOWN', `${snapshot} has ${shown}${more}; nothing was written${older}`);
}

const MOST_NAMED = 10;

async function write(task: Task, plan: RestoreKeysPlan, signal: AbortSignal): Promise<WriteReport> {
  const { session, input, etcd, snapshot, output, cluster, pin } = task;
  const display = session.openProgress();
  const writing = {
    source: snapshot.source,
    present: task.kept?.source,
    keepsLeases: input.insteadOf !== undefined,
    etcd,
    onSkipped: output.leftAlone,
    onBytes: (bytes: number) => display?.show({ phase: 'writing', bytes, totalBytes: plan.valueBytes }),
  };
  const run = async (): Promise<WriteReport> => {
    pin.isUnfinished = true;
    const report = await writePlanned(plan.writes, writing, signal);
    pin.isUnfinished = report.remaining > 0;
    display?.clear();
    return report;
  };
  const noted = {
    snapshot,
    clusterId: cluster.clusterId,
    plan,
    accepting: acceptedBy(input),
    onUnaudited: output.unaudited,
  };
  const report = plan.writes.count === 0 ? await run() : await audited(session, noted, run);
  output.report(report, plan.newerCount);
  if (report.failure !== undefined) throw report.failure;
  const { overtaken, tooLarge } = report;
  if (overtaken + tooLarge === 0) return report;
  throw new AgentError('RESTORE_KEYS_INCOMPLETE', leftAloneText(overtaken, tooLarge), {
    details: { overtaken, tooLarge },
  });
}

/** The flags that accept a risk. */
function acceptedBy({ exact, overwrite, leased, allowDamaged, namespace }: RestoreKeysInput): string[] {
  return [
    ...(exact ? ['--exact'] : []),
    ...(overwrite ? ['--overwrite'] : []),
    ...(leased ? ['--leased'] : []),
    ...(allowDamaged ? ['--allow-damaged'] : []),
    ...(namespace?.allowUnchecked === true ? ['--allow-unchecked'] : []),
  ];
}

function leftAloneText(overtaken: number, tooLarge: number): string {
  return [
    ...(overtaken === 0
      ? []
      : [`${overtaken === 1 ? '1 key was' : `${overtaken} keys were`} changed by other clients`]),
    ...(tooLarge === 0 ? [] : [`${tooLarge === 1 ? '1 is' : `${tooLarge} are`} larger than etcd accepts`]),
  ].join(', ');
}

function questionOf({ exact }: RestoreKeysInput): string {
  return exact === undefined ? 'Write these keys?' : 'Change these keys? You get a command that undoes it.';
}

function consequencesOf({ writes, counts }: RestoreKeysPlan, cluster: string): Consequences {
  const overwrite = counts.overwrite + counts.delete;
  const deleting = counts.delete === 0 ? '' : `, and delete ${formatCount(counts.delete)}`;
  return {
    action: `Write ${formatCounted(writes.count - counts.delete, 'key')}${deleting}`,
    hosts: `all members of ${cluster}`,
    lost:
      overwrite === 0
        ? 'nothing: the cluster has none of these keys'
        : `the present ${overwrite === 1 ? 'value of 1 key' : `values of ${formatCount(overwrite)} keys`}`,
  };
}

interface AuditedWrite {
  readonly snapshot: { readonly name: string; readonly sha256: string };
  readonly clusterId: string;
  readonly plan: RestoreKeysPlan;
  readonly accepting: readonly string[];
  /** Called when the agent is unreachable, so that the audit log has no entry. */
  readonly onUnaudited: (problem: AgentError) => void;
}

/**
 * Lets the agent record the start and the end in the audit log, because only the agent writes that log. Continues
 * without an agent. Records the end only if the start was recorded.
 */
async function audited(
  session: Session,
  noted: AuditedWrite,
  write: () => Promise<WriteReport>,
): Promise<WriteReport> {
  const base = noteOf(session, noted);
  const isNoted = await sendNote(session, { ...base, stage: 'begun' }, noted);
  const report = await write();
  if (isNoted) await sendNote(session, { ...base, ...outcomeOf(report) }, noted);
  return report;
}

/** Ignores stop signals, so that an interrupted command is recorded, too. */
async function sendNote(
  session: Session,
  note: RestoreKeysNote,
  { onUnaudited }: AuditedWrite,
): Promise<boolean> {
  const { signal } = new AbortController();
  try {
    const socketPath = await session.socketPath();
    await callAgent({ socketPath, method: 'audit.note', params: note, signal });
    return true;
  } catch (error) {
    onUnaudited(asAgentError(error));
    return false;
  }
}

function noteOf(
  { surroundings }: Session,
  { snapshot, clusterId, plan, accepting }: AuditedWrite,
): Omit<RestoreKeysNote, 'stage'> {
  return {
    snapshot: snapshot.name,
    sha256: snapshot.sha256,
    clusterId,
    keys: plan.writes.count,
    overwrites: plan.counts.overwrite + plan.counts.delete,
    requestedBy: surroundings.requestedBy.slice(0, 256),
    ...(accepting.length === 0 ? {} : { accepting: [...accepting] }),
  };
}

type Outcome = Pick<RestoreKeysNote, 'stage' | 'written' | 'skipped' | 'uncertain' | 'reason'>;

function outcomeOf(report: WriteReport): Outcome {
  const { written, unchanged, overtaken, tooLarge, uncertain, remaining, failure } = report;
  const counts = {
    written: written + report.deleted,
    skipped: unchanged + overtaken + tooLarge + remaining,
    uncertain,
  };
  if (failure !== undefined)
    return { stage: 'failed', ...counts, reason: `${failure.code}: ${failure.message}`.slice(0, 8192) };
  return remaining === 0
    ? { stage: 'done', ...counts }
    : { stage: 'failed', ...counts, reason: 'interrupted' };
}
