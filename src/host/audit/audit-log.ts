import { access, constants, open } from 'node:fs/promises';
import { hostname } from 'node:os';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { pathExists } from '../../base/files/directories.ts';
import { renameDurably, syncDirectory, writeTextDurably } from '../../base/files/durable-file.ts';
import { ifPresent } from '../../base/files/if-present.ts';
import type { Log } from '../../base/log/log.ts';
import { OneAtATime } from '../../base/tasks/one-at-a-time.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { AuditEvent, AuditHead, AuditRecord } from '../../formats/host/audit-record.ts';
import { auditHeadPath, auditPath, findAuditFiles, fullAuditPath } from './audit-files.ts';
import { auditLineOf, sealRecord } from './audit-line.ts';
import { AuditTally, type AuditCounts } from './audit-tally.ts';
import { ChainCheck, type TornEnd } from './chain-check.ts';
import { readAudit } from './read-audit.ts';
import { fileStampOf, scanAudit, type AuditTail } from './scan-audit.ts';

interface AuditLogOptions {
  readonly stateDir: string;
  readonly clock: Clock;
  readonly log: Log;
  /** The agent starts a new file at this size. */
  readonly fullBytes?: number;
}

interface PendingEvent {
  readonly at: string;
  readonly event: AuditEvent;
}

export interface AuditState {
  readonly path: string;
  /** The last line on disk. */
  readonly head?: AuditHead;
  /** Why the agent cannot write to the log, and how many events are waiting. */
  readonly problem?: string;
  /** Where the log differs from what the agent wrote. */
  readonly damage?: string;
}

/** Enough for thousands of operations. */
const FULL_BYTES = 4 * 1024 * 1024;
/** Older events are dropped. They are then only in the agent's own log. */
const MAX_PENDING = 1000;

/**
 * The hash-chained log of requests and decisions on this host. `append` syncs each line before it resolves. If the log is not
 * writable, operations continue. The agent then writes the events to its own log, keeps them in memory and retries with the
 * next event.
 */
export class AuditLog {
  readonly #options: AuditLogOptions;
  #tail: AuditTail | undefined;
  #tally = new AuditTally();
  #head: AuditHead | undefined;
  #problem: string | undefined;
  #damage: string | undefined;
  #pending: PendingEvent[] = [];
  /** The last line whose write failed. It may be on disk. */
  #attempted: { readonly pending: PendingEvent; readonly sha256: string } | undefined;
  /** `audit-head.json` does not contain the last line yet. */
  #isHeadDue = false;
  /** The fingerprint of `audit-head.json` when `refresh` last saw damage. */
  #headSeen: string | undefined;
  #refreshing: Promise<void> | undefined;
  readonly #turns = new OneAtATime();

  private constructor(options: AuditLogOptions) {
    this.#options = options;
  }

  /** Reads the whole log. If this fails, `state` reports the problem, and each `append` retries. */
  static async open(options: AuditLogOptions): Promise<AuditLog> {
    const log = new AuditLog(options);
    await log.#try(() => log.#writePending());
    return log;
  }

  get counts(): AuditCounts {
    return this.#tally;
  }

  get state(): AuditState {
    const { length } = this.#pending;
    const pending = length === 0 ? '' : `; ${length} events are waiting in memory`;
    return {
      path: auditPath(this.#options.stateDir),
      ...(this.#head === undefined ? {} : { head: this.#head }),
      ...(this.#problem === undefined ? {} : { problem: this.#problem + pending }),
      ...(this.#damage === undefined ? {} : { damage: this.#damage }),
    };
  }

  /**
   * Adds a line. Never rejects, see the class.
   *
   * @param at - The time of the event, ISO 8601. Default: now.
   */
  async append(event: AuditEvent, at = this.#now()): Promise<void> {
    await this.#turns.run(async () => {
      this.#pending.push({ at, event });
      if (await this.#try(() => this.#writePending())) return;
      this.#options.log.error({ event, reason: this.#problem }, 'cannot write to the audit log');
      this.#pending = this.#pending.slice(-MAX_PENDING);
    });
  }

  /**
   * Adds a line before an action. The caller must not start the action if this throws.
   *
   * @throws {AgentError} `AUDIT_UNWRITABLE`. The event is dropped.
   */
  async appendFirst(event: AuditEvent): Promise<void> {
    await this.#turns.run(async () => {
      const own = { at: this.#now(), event };
      this.#pending.push(own);
      if (await this.#try(() => this.#writePending())) return;
      this.#pending = this.#pending.filter((event) => event !== own);
      throw new AgentError('AUDIT_UNWRITABLE', this.#problem ?? 'the audit log cannot be written', {
        details: { path: this.#options.stateDir },
      });
    });
  }

  /** Returns the matching events, oldest first. Reads all files. Returns an empty list on an error, which `state` reports. */
  async find(isWanted: (event: AuditRecord['event']) => boolean): Promise<AuditRecord['event'][]> {
    const found: AuditRecord['event'][] = [];
    await this.#turns.run(async () => {
      await this.#try(async () => {
        const files = await findAuditFiles(this.#options.stateDir);
        for await (const { event } of readAudit(files, new ChainCheck())) {
          if (isWanted(event)) found.push(event);
        }
      });
    });
    return found;
  }

  /**
   * Brings `state` up to date, because weeks can pass between two events. Reads the log only if it has changed, and tries
   * to write the waiting events. Never rejects.
   */
  async refresh(): Promise<void> {
    this.#refreshing ??= this.#turns.run(async () => {
      await this.#try(() => this.#lookAgain());
      this.#refreshing = undefined;
    });
    await this.#refreshing;
  }

  /** Tries to write the waiting events. Never rejects: `state` has the problem. */
  async writeIfBehind(): Promise<void> {
    if (this.#pending.length > 0 || this.#isHeadDue) await this.refresh();
  }

  async #lookAgain(): Promise<void> {
    const { stateDir } = this.#options;
    if (this.#damage !== undefined) {
      const { text } = await fileStampOf(auditHeadPath(stateDir));
      if (text !== this.#headSeen) this.#tail = undefined;
      this.#headSeen = text;
    }
    await this.#requireTail();
    await ifPresent(access(auditPath(stateDir), constants.W_OK));
    if (this.#pending.length > 0 || this.#problem !== undefined) await this.#writePending();
  }

  /** Tries to write the waiting events. */
  async close(): Promise<void> {
    await this.#turns.run(async () => {
      await this.#try(() => this.#writePending());
    });
  }

  async #try(work: () => Promise<void>): Promise<boolean> {
    try {
      await work();
      this.#problem = undefined;
      return true;
    } catch (error) {
      this.#problem = `cannot write to ${auditPath(this.#options.stateDir)} on ${hostname()}: ${messageOf(error)}`;
      return false;
    }
  }

  async #writePending(): Promise<void> {
    const { tornEnd, ...tail } = await this.#requireTail();
    if (tornEnd !== undefined) await this.#documentTornEnd(tail, tornEnd);
    for (let next = this.#pending[0]; next !== undefined; next = this.#pending[0]) {
      await this.#write(next);
      this.#pending.shift();
    }
    await this.#writeHead();
  }

  async #write(pending: PendingEvent): Promise<void> {
    let tail = await this.#requireTail();
    const attempted = this.#attempted;
    if (attempted?.pending === pending && attempted.sha256 === tail.follows.sha256) return;
    if (tail.sizeBytes >= (this.#options.fullBytes ?? FULL_BYTES)) tail = await this.#startNewFile(tail);
    const record = sealRecord(tail.follows, pending.at, pending.event);
    this.#attempted = { pending, sha256: record.sha256 };
    await this.#add(tail, record);
  }

  async #documentTornEnd(tail: AuditTail, { sizeBytes, sha256, isTerminated }: TornEnd): Promise<void> {
    const record = sealRecord(tail.follows, this.#now(), { event: 'torn-line', sizeBytes, sha256 });
    this.#options.log.warn(
      { sizeBytes },
      'the last line of the audit log was incomplete; documented this in the log',
    );
    await this.#add(tail, record, isTerminated ? '' : '\n');
  }

  async #startNewFile(tail: AuditTail): Promise<AuditTail> {
    const { stateDir } = this.#options;
    const full = fullAuditPath(stateDir, tail.firstSeq);
    if (await pathExists(full)) throw new AgentError('AUDIT_UNWRITABLE', `${full} already exists`);
    await renameDurably(auditPath(stateDir), full);
    this.#tail = { fingerprint: '-', sizeBytes: 0, firstSeq: tail.follows.seq + 1, follows: tail.follows };
    return this.#tail;
  }

  async #add(
    tail: AuditTail,
    record: AuditRecord,
    before = tail.lacksLineEnd === true ? '\n' : '',
  ): Promise<void> {
    const { stateDir } = this.#options;
    const path = auditPath(stateDir);
    // If the write fails, the end of the file is unknown and must be read again.
    this.#tail = undefined;
    const file = await open(path, 'a', 0o600);
    try {
      await file.writeFile(`${before}${auditLineOf(record)}\n`);
      await file.sync();
    } finally {
      await file.close();
    }
    if (tail.fingerprint === '-') await syncDirectory(stateDir);
    this.#tally.add(record);
    const { text: fingerprint, sizeBytes } = await fileStampOf(path);
    const { seq, at, sha256 } = record;
    this.#tail = { fingerprint, sizeBytes, firstSeq: tail.firstSeq, follows: { seq, sha256 } };
    this.#head = { seq, at, sha256 };
    this.#isHeadDue = true;
  }

  async #writeHead(): Promise<void> {
    if (!this.#isHeadDue || this.#head === undefined) return;
    await writeTextDurably(
      auditHeadPath(this.#options.stateDir),
      `${JSON.stringify({ version: 1, ...this.#head })}\n`,
    );
    this.#isHeadDue = false;
  }

  /** Returns the end of the log. Reads the log again if another process changed the file. */
  async #requireTail(): Promise<AuditTail> {
    const { stateDir, log } = this.#options;
    const known = this.#tail;
    const { text } = await fileStampOf(auditPath(stateDir));
    if (known?.fingerprint === text) return known;
    const { tail, tally, damage, head, isHeadWritten } = await scanAudit(stateDir);
    if (damage !== undefined && damage !== this.#damage) {
      log.error({ damage }, 'the audit log does not verify');
    }
    this.#damage = damage;
    this.#tally = tally;
    this.#head = head;
    this.#isHeadDue = !isHeadWritten;
    this.#tail = tail;
    return tail;
  }

  #now(): string {
    return new Date(this.#options.clock.now()).toISOString();
  }
}
