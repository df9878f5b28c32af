/**
 * The kinds of damage in a database. The first eight are also found by the check of bbolt (bbolt:
 * tx_check.go).
 */
export type FindingKind =
  | 'out-of-bounds'
  | 'multiple-references'
  | 'wrong-type'
  | 'key-order'
  | 'already-freed'
  | 'reachable-freed'
  | 'unreachable-unfreed'
  | 'page-id'
  /** The data of the elements in a page is not contiguous. */
  | 'element'
  | 'bucket'
  | 'too-deep'
  /** An entry that etcd does not write. */
  | 'entry';

export interface Finding {
  readonly kind: FindingKind;
  readonly page: number;
  /** The complete message, including the page. */
  readonly message: string;
}

/** Further findings are only counted. */
const MAX_KEPT = 1000;

/** Collects the first thousand findings and the total number. */
export class Findings {
  readonly #kept: Finding[] = [];
  #count = 0;

  get count(): number {
    return this.#count;
  }

  get first(): readonly Finding[] {
    return this.#kept;
  }

  add(kind: FindingKind, page: number, found: string): void {
    this.#count += 1;
    if (this.#kept.length < MAX_KEPT) this.#kept.push({ kind, page, message: `page ${page}: ${found}` });
  }
}
