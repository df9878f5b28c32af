import { once } from 'node:events';
import { belongsTo, DEFAULT_PREFIX, parseObjectKey, PATHS } from '../../etcd/kubernetes/object-key.ts';
import { isCalled } from '../../etcd/kubernetes/resources.ts';
import { changeRecord, type ChangeRecord, type ChangesResult } from '../../formats/log/changes.ts';
import { callAgent } from '../control-client.ts';
import { READER_GONE_EXIT_STATUS } from '../exit-status.ts';
import type { Session } from '../session.ts';
import type { ObjectQuery } from '../snapshot/choose/object-options.ts';
import { paintFor } from '../terminal/colour.ts';
import { printableLines } from '../terminal/printable.ts';
import {
  notesOf,
  overviewLines,
  rowDocument,
  RowText,
  summaryDocument,
  summaryLines,
  type Row,
  type Summary,
} from './changes-text.ts';
import { ActivityCounter } from './count-activity.ts';
import { commonPrefix, DeletionFinder } from './find-deletions.ts';
import { WriteGroups, type Write } from './group-writes.ts';
import { wayBack, wayToCompare } from './way-back.ts';

export interface ChangesInput {
  readonly sinceMs: number;
  readonly untilMs: number | undefined;
  /** Latin-1 text. None selects all keys. */
  readonly prefixes: readonly string[];
  readonly objects: ObjectQuery | undefined;
  readonly limit: number | undefined;
  readonly nowMs: number;
  /** The output begins with a chart, so the rows wait until the end. Needs a `limit`. */
  readonly isOverview: boolean;
}

/** Prints the writes while the agent reads them. @throws {AgentError} The errors of `callAgent`. */
export async function listChanges(session: Session, input: ChangesInput): Promise<number> {
  const { terminal, stdoutGone } = session.surroundings;
  const { sinceMs, untilMs, prefixes } = input;
  const list = new ChangeList(input);
  const text = new RowText(paintFor(terminal.stdout));
  const display = session.openProgress();
  const print = async (rows: readonly Row[]): Promise<void> => {
    if (rows.length === 0) return;
    display?.clear();
    const lines = rows.flatMap((row) =>
      session.isJson ? JSON.stringify(rowDocument(row)) : text.linesOf(row),
    );
    if (!terminal.stdout.write(printableLines(lines)))
      await once(terminal.stdout, 'drain', { signal: stdoutGone });
  };
  try {
    const result = await callAgent({
      socketPath: await session.socketPath(),
      method: 'changes.list',
      params: { sinceMs, untilMs, prefixes: prefixes.length > 0 ? [...prefixes] : [list.commonPrefix] },
      signal: stdoutGone,
      onProgress: (progress) => display?.show(progress),
      onData: (chunk) => print(list.add(changeRecord.parse(JSON.parse(chunk.toString())))),
    });
    display?.clear();
    const [rows, summary] = [
      list.end(),
      list.summary(result, (command) => session.paint('command', command)),
    ];
    if (input.isOverview) session.printText(overviewLines(summary, session.paint));
    await print(rows);
    printSummary(session, summary);
    return 0;
  } catch (error) {
    display?.clear();
    if (stdoutGone.aborted) return READER_GONE_EXIT_STATUS;
    throw error;
  }
}

function printSummary(session: Session, summary: Summary): void {
  session.note(notesOf(summary));
  if (session.isJson) session.printJson(summaryDocument(summary));
  else session.printText(summaryLines(summary, session.paint));
}

/** Turns the records of the agent into rows and a summary. */
export class ChangeList {
  readonly #input: ChangesInput;
  readonly #etcdPrefix: string;
  readonly #groups = new WriteGroups();
  readonly #deletions: DeletionFinder;
  readonly #activity: ActivityCounter;
  readonly #counts = { writes: 0, withoutTime: 0, gaps: 0 };
  #rows: Row[] = [];

  constructor(input: ChangesInput) {
    this.#input = input;
    this.#etcdPrefix = input.objects?.etcdPrefix ?? DEFAULT_PREFIX;
    this.#deletions = new DeletionFinder(this.#etcdPrefix);
    const { prefixes, sinceMs: fromMs, nowMs, untilMs: toMs = nowMs } = input;
    this.#activity = new ActivityCounter(prefixes.reduce(commonPrefix, prefixes[0] ?? this.commonPrefix), {
      fromMs,
      toMs,
    });
  }

  /** What all selected keys begin with, apart from `--prefix`. */
  get commonPrefix(): string {
    return this.#input.objects === undefined ? '' : this.#etcdPrefix;
  }

  /** Returns the rows that can be printed now. */
  add(record: ChangeRecord): Row[] {
    if ('gap' in record) {
      this.#addWrite(this.#groups.end());
      this.#counts.gaps += 1;
      this.#activity.addUndated();
      this.#rows.push(record);
    } else {
      for (const change of record.changes) {
        const choice = this.#choose(change[2]);
        if (choice !== 'no') this.#deletions.add(change, record.atMs, choice === 'yes');
        if (choice !== 'yes') continue;
        this.#activity.add(change, record.atMs);
        this.#addWrite(this.#groups.add(change, record.atMs));
      }
    }
    if (this.#input.limit === undefined) return this.#rows.splice(0);
    if (this.#rows.length > 2 * this.#input.limit) this.#keepNewest();
    return [];
  }

  /** Returns the remaining rows. */
  end(): Row[] {
    this.#addWrite(this.#groups.end());
    this.#keepNewest();
    return this.#rows.splice(0);
  }

  /** @param typed - Adds the options that select the agent to a command. */
  summary({ restorable, ...result }: ChangesResult, typed = (command: string) => command): Summary {
    const { sinceMs, untilMs, objects, limit = Infinity } = this.#input;
    const ways = { restorable, etcdPrefix: objects?.etcdPrefix };
    const deletions = this.#deletions
      .finish()
      .map((run) => ({ ...run, next: wayBack(run, ways).map(typed) }));
    const { bursts, ...activity } = this.#activity.finish(result.restoredAtMs);
    return {
      ...result,
      ...this.#counts,
      sinceMs,
      untilMs,
      deletions,
      ...activity,
      bursts: bursts.map((burst) => ({ ...burst, next: wayToCompare(burst, ways).map(typed) })),
      isOverview: this.#input.isOverview,
      listed: Math.min(limit, this.#counts.writes),
      etcdPrefix: this.#etcdPrefix,
      selectsObjects: objects !== undefined,
      next: deletions[0]?.next ?? [],
    };
  }

  /** `context`: a Namespace of another kind than the selected one. Its deletion explains that of the others. */
  #choose(key: string): 'yes' | 'no' | 'context' {
    if (this.#input.objects === undefined) return 'yes';
    const { namespace, kinds } = this.#input.objects;
    const object = parseObjectKey(key, this.#etcdPrefix);
    if (object === undefined || (namespace !== undefined && !belongsTo(object, namespace))) return 'no';
    const resource = { path: object.path, type: undefined };
    if (kinds.length === 0 || kinds.some((kind) => isCalled(resource, kind))) return 'yes';
    return object.path === PATHS.namespaces ? 'context' : 'no';
  }

  #addWrite(write: Write | undefined): void {
    if (write === undefined) return;
    this.#counts.writes += 1;
    if (write.atMs === undefined) this.#counts.withoutTime += 1;
    this.#rows.push(write);
  }

  /** Gaps always stay. */
  #keepNewest(): void {
    let left = this.#input.limit ?? Infinity;
    this.#rows = this.#rows
      .reverse()
      .filter((row) => 'gap' in row || (left -= 1) >= 0)
      .reverse();
  }
}
