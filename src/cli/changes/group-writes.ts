import type { KeyChange } from '../../formats/log/changes.ts';

const FIRST_KEYS = 3;

/** The selected changes of one revision. Keys are Latin-1 text. */
export interface Write {
  readonly revision: number;
  readonly atMs: number | undefined;
  putCount: number;
  deleteCount: number;
  endsLease?: true;
  readonly firstKeys: string[];
}

/** Joins the changes of each revision, which can arrive in several records. */
export class WriteGroups {
  #open: Write | undefined;

  /** @returns The previous write, if this change begins another one. */
  add([revision, kind, key]: KeyChange, atMs: number | undefined): Write | undefined {
    const ended = this.#open?.revision === revision ? undefined : this.end();
    const write = (this.#open ??= { revision, atMs, putCount: 0, deleteCount: 0, firstKeys: [] });
    write[kind === 'put' || kind === 'doom' ? 'putCount' : 'deleteCount'] += 1;
    if (kind === 'expire') write.endsLease = true;
    if (write.firstKeys.length < FIRST_KEYS) write.firstKeys.push(key);
    return ended;
  }

  /** Returns the last write. */
  end(): Write | undefined {
    const ended = this.#open;
    this.#open = undefined;
    return ended;
  }
}
