import { MAX_LIST_LENGTH, MAX_TEXT_LENGTH, type ObjectField, type Fields } from './fields.ts';

/** RFC 8949, section 3.1. */
const [UNSIGNED, BYTES, TEXT, ARRAY, MAP, TAG, SIMPLE] = [0, 2, 3, 4, 5, 6, 7];
const [TRUE, NULL] = [21, 22];

/** The beginning of an item. Its content begins at `end`. */
interface Head {
  readonly type: number;
  readonly argument: number;
  readonly end: number;
}

/**
 * Reads fields in place and without recursion, so that deep or large values need no memory.
 *
 * @returns `undefined` if the bytes are not a complete CBOR map of definite length.
 */
export function cborFields(bytes: Buffer): Fields | undefined {
  const head = headAt(bytes, 0);
  return head && endOf(bytes, 0) === bytes.length ? mapFields(bytes, head) : undefined;
}

function mapFields(bytes: Buffer, map: Head | undefined): Fields | undefined {
  if (map?.type !== MAP) return undefined;
  const find = ([name]: ObjectField): Head | undefined => valueIn(bytes, map, name);
  const listOf = (field: ObjectField): Head[] => {
    const list = find(field);
    if (list?.type !== ARRAY) return [];
    return [...itemsOf(bytes, { ...list, argument: Math.min(list.argument, MAX_LIST_LENGTH) })];
  };
  return {
    has: (field) => {
      const value = find(field);
      return value !== undefined && !isSimple(value, NULL);
    },
    child: (field) => mapFields(bytes, find(field)),
    children: (field) => listOf(field).flatMap((item) => mapFields(bytes, item) ?? []),
    text: (field) => textOf(bytes, find(field)),
    texts: (field) => listOf(field).map((item) => textOf(bytes, item)),
    integer: (field) => {
      const value = find(field);
      return value?.type === UNSIGNED ? value.argument : Number(isSimple(value, TRUE));
    },
  };
}

function isSimple(head: Head | undefined, value: number): boolean {
  return head?.type === SIMPLE && head.argument === value;
}

function valueIn(bytes: Buffer, map: Head, name: string): Head | undefined {
  let [isKey, isFound] = [true, false];
  for (const item of itemsOf(bytes, map)) {
    if (isFound) return item;
    isFound = isKey && textOf(bytes, item) === name;
    isKey = !isKey;
  }
  return undefined;
}

/** Kubernetes writes its strings as byte strings. */
function textOf(bytes: Buffer, head: Head | undefined): string {
  if (head === undefined || !isString(head)) return '';
  return bytes.toString('latin1', head.end, head.end + Math.min(head.argument, MAX_TEXT_LENGTH));
}

function isString({ type }: Head): boolean {
  return type === BYTES || type === TEXT;
}

function* itemsOf(bytes: Buffer, container: Head): Generator<Head> {
  let at: number | undefined = container.end;
  for (let left = itemCountOf(container); left > 0 && at !== undefined; left -= 1) {
    const head = headAt(bytes, at);
    if (head !== undefined) yield head;
    at = endOf(bytes, at);
  }
}

function itemCountOf({ type, argument }: Head): number {
  if (type === MAP) return 2 * argument;
  return type === ARRAY ? argument : 0;
}

/** Each round reads at least one byte, so a false count ends the loop, too. */
function endOf(bytes: Buffer, start: number): number | undefined {
  let at = start;
  for (let left = 1; left > 0; left -= 1) {
    const head = headAt(bytes, at);
    if (head === undefined) return undefined;
    at = head.end + (isString(head) ? head.argument : 0);
    left += itemCountOf(head);
  }
  return at;
}

/** Skips tags. */
function headAt(bytes: Buffer, start: number): Head | undefined {
  let head = plainHeadAt(bytes, start);
  while (head?.type === TAG) head = plainHeadAt(bytes, head.end);
  return head;
}

function plainHeadAt(bytes: Buffer, at: number): Head | undefined {
  const first = bytes[at];
  if (first === undefined) return undefined;
  const [type, short] = [first >>> 5, first & 31];
  if (short < 24) return { type, argument: short, end: at + 1 };
  const end = at + 1 + 2 ** (short - 24);
  if (short > 27 || end > bytes.length) return undefined;
  return { type, argument: bytes.subarray(at + 1, end).reduce((sum, byte) => sum * 256 + byte, 0), end };
}
