import type { Catalog } from '../../backup/catalog/catalog.ts';
import { proofFilesOf } from '../../backup/points/proof-files.ts';
import { readWrongKeys } from '../../backup/points/wrong-keys.ts';
import { changeIn, lookAt } from '../../base/disks/directory-access.ts';
import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { writeTextDurably } from '../../base/files/durable-file.ts';
import { readStateFile } from '../../base/files/state-file.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import { unlessLate } from '../../base/time/within-time.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { keyText } from '../../etcd/mvcc/changes/key-text.ts';
import type { Generation, LineageRecord } from '../../formats/cluster/generation.ts';
import {
  MAX_NAMED_KEYS,
  proofOrder,
  type ProofOrder,
  type RestoreProof,
} from '../../formats/log/restore-proof.ts';
import { differenceIn } from '../../host/temporary-etcd/checkpoints.ts';
import { proveRestore, type ProofVerdict } from './prove-restore.ts';
import type { SourceTask } from './source-task.ts';

interface Parts {
  readonly catalog: Catalog;
  readonly history: { readonly record: LineageRecord };
  readonly etcd: Pick<EtcdClient, 'range'>;
  readonly clock: Clock;
  readonly log: Log;
}

/** A finished restore of a point that this host made from the database of its member. */
interface Proof {
  readonly restore: Generation;
  /** Missing if its file is damaged. */
  readonly order: ProofOrder | undefined;
  state: RestoreProof;
  failures: number;
  /** How many of the first wrong keys are repaired. */
  repaired: number;
  locks: readonly Disposable[];
}

type Repair = NonNullable<RestoreProof['repair']>;

/** After this many failed attempts, the proof could not be made. */
const MAX_ATTEMPTS = 5;
/** The status shows a result that needs no repair for this long. */
const SHOWN_MS = 24 * 3_600_000;
const LOOK_TIMEOUT_MS = 1000;
const MAX_KEY_TEXT = 256;

/** Runs the proof of each restore that needs one, and knows whether its differences are repaired. */
export class RestoreProofs {
  readonly #parts: Parts;
  /** By operation. `undefined` for a restore that needs no proof on this host. */
  readonly #proofs = new Map<string, Proof | undefined>();
  readonly #looks = new OneAtATime();

  constructor(parts: Parts) {
    this.#parts = parts;
  }

  /** Returns the proof that matters most. Never rejects. */
  async read(): Promise<RestoreProof | undefined> {
    // A directory that hangs must not delay the status.
    await unlessLate(
      this.isDue().catch(() => false),
      this.#parts.clock,
      2 * LOOK_TIMEOUT_MS,
    );
    const states = this.#wanted().map(({ state }) => state);
    // A later restore has replaced the values that an earlier proof compared.
    const last = states.find(({ operation }) => operation === this.#restores().at(-1)?.operation);
    return (
      states.find(({ repair }) => repair !== undefined) ??
      states.find(({ outcome }) => outcome === 'running') ??
      (last && this.#parts.clock.now() - Date.parse(last.at) < SHOWN_MS ? last : undefined)
    );
  }

  /** Whether a proof has no result yet. */
  async isDue(): Promise<boolean> {
    await this.#looks.run(() => this.#look());
    return this.#wanted().some(({ state }) => state.outcome === 'running');
  }

  /** Makes one attempt for a proof that has no result. @throws If that attempt is to be repeated. */
  async proveNext(task: Omit<SourceTask, 'onProgress'>): Promise<void> {
    const proof = this.#wanted().find(({ state }) => state.outcome === 'running');
    const from = proof?.order?.bases.at(Math.min(proof.failures, proof.order.bases.length - 1));
    if (proof?.order === undefined || from === undefined) return;
    const onProgress: SourceTask['onProgress'] = ({ phase }) => {
      proof.state = { ...proof.state, message: phase };
    };
    try {
      // The new cluster needs its first base more urgently.
      await task.catchUp(task.signal);
      const restored = await this.#parts.catalog.get(proof.restore.snapshotId);
      await this.#finish(
        proof,
        await proveRestore({ ...task, onProgress }, { restored, order: proof.order, from }),
      );
    } catch (error) {
      task.signal.throwIfAborted();
      proof.failures += 1;
      const message = messageOf(error).slice(0, 2048);
      // After a difference, only a later base can help.
      const attempts = differenceIn(error) === undefined ? MAX_ATTEMPTS : proof.order.bases.length;
      if (proof.failures >= attempts) await this.#finish(proof, { outcome: 'skipped', message });
      else {
        onProgress({ phase: `it will be repeated, because ${message}` });
        throw error;
      }
    }
  }

  /** The restores that were not undone, the newest last. */
  #wanted(): Proof[] {
    return this.#restores().flatMap(({ operation }) => this.#proofs.get(operation) ?? []);
  }

  #restores(): Generation[] {
    return this.#parts.history.record.generations
      .filter(({ revokedBy }) => revokedBy === undefined)
      .sort((a, b) => a.finishedAt.localeCompare(b.finishedAt));
  }

  async #look(): Promise<void> {
    const restores = this.#restores();
    for (const restore of restores) {
      // A point has one result, which is that of its last restore.
      const isLast = restores.findLast(({ snapshotId }) => snapshotId === restore.snapshotId) === restore;
      if (!this.#proofs.has(restore.operation))
        this.#proofs.set(restore.operation, isLast ? await this.#load(restore) : undefined);
    }
    const wanted = this.#wanted();
    for (const proof of this.#proofs.values())
      if (proof !== undefined && !wanted.includes(proof)) unlock(proof);
    for (const proof of wanted)
      if (proof.state.repair !== undefined) await this.#checkRepair(proof, proof.state.repair);
  }

  async #load(restore: Generation): Promise<Proof | undefined> {
    const { catalog } = this.#parts;
    const { operation, snapshotId, finishedAt: at } = restore;
    const path = proofFilesOf(catalog.pathOf(snapshotId)).order;
    const found = await lookAt(catalog.directory, () => readStateFile(path, proofOrder));
    if (found.state === 'absent') return undefined;
    const proof = { restore, order: undefined, failures: 0, repaired: 0, locks: [] };
    if (found.state !== 'read')
      return { ...proof, state: { operation, at, outcome: 'skipped', message: `${path}: ${found.problem}` } };
    const order = found.value;
    if (order.result?.operation === operation) return { ...proof, order, state: order.result };
    const locks = [snapshotId, ...order.bases.map(({ base }) => base.id)].map((id) => catalog.use(id));
    return { ...proof, order, locks, state: { operation, at, outcome: 'running', message: 'it begins' } };
  }

  async #finish(proof: Proof, verdict: ProofVerdict): Promise<void> {
    const { clock, log } = this.#parts;
    const { operation } = proof.restore;
    await this.#looks.run(async () => {
      await this.#record(proof, { ...verdict, operation, at: new Date(clock.now()).toISOString() });
      if (verdict.repair !== undefined) await this.#checkRepair(proof, verdict.repair);
    });
    unlock(proof);
    const level = verdict.outcome === 'passed' ? 'info' : verdict.outcome === 'failed' ? 'error' : 'warn';
    log[level]({ operation, found: verdict.message }, `proof of the restore ${verdict.outcome}`);
  }

  /** The result also counts if it cannot be stored. A restart then repeats the proof. */
  async #record(proof: Proof, result: RestoreProof): Promise<void> {
    const { catalog, log } = this.#parts;
    const path = proofFilesOf(catalog.pathOf(proof.restore.snapshotId)).order;
    proof.state = result;
    await changeIn(catalog.directory, () =>
      writeTextDurably(path, JSON.stringify({ ...proof.order, result })),
    ).catch((error: unknown) => {
      log.warn({ err: error }, 'cannot record the proof of the restore');
    });
  }

  /** Names the keys that are still wrong. Ends the problem after the repair, or without the pin. */
  async #checkRepair(proof: Proof, repair: Repair): Promise<void> {
    const { catalog } = this.#parts;
    const stored = await catalog.list();
    const isPinned = stored.some(({ id, pin }) => id === repair.replayedId && pin !== undefined);
    const wrong = isPinned ? await this.#stillWrong(proof) : [];
    if (isPinned && wrong.length + repair.others.length > 0) {
      const keys = wrong.slice(0, MAX_NAMED_KEYS).map((key) => keyText(key).slice(0, MAX_KEY_TEXT));
      proof.state = { ...proof.state, repair: { ...repair, keys, hasMoreKeys: wrong.length > keys.length } };
      return;
    }
    for (const { id } of stored)
      if (id === repair.replayedId || id === repair.restoredId) await catalog.pin(id);
    const { repair: _, ...ended } = proof.state;
    await this.#record(proof, ended);
  }

  /** A key that a client has written since the restore is no longer wrong. One that cannot be read is. */
  async #stillWrong(proof: Proof): Promise<Buffer[]> {
    const { catalog, etcd } = this.#parts;
    const [wrong, signal]: [Buffer[], AbortSignal] = [[], AbortSignal.timeout(LOOK_TIMEOUT_MS)];
    let place = 0;
    for await (const { key, modRevision } of readWrongKeys(
      proofFilesOf(catalog.pathOf(proof.restore.snapshotId)).wrongKeys,
    )) {
      place += 1;
      if (place <= proof.repaired) continue;
      const found = await etcd.range({ key, keysOnly: true, serializable: true }, signal).catch(asAgentError);
      if (!('keyValues' in found) || (found.keyValues[0]?.modRevision ?? 0) === modRevision) wrong.push(key);
      else if (wrong.length === 0) proof.repaired = place;
      if (wrong.length > MAX_NAMED_KEYS) break;
    }
    return wrong;
  }
}

function unlock(proof: Proof): void {
  for (const lock of proof.locks) lock[Symbol.dispose]();
  proof.locks = [];
}
