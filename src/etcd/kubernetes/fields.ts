import { allBytesIn, numberIn, parseMessage } from '../../base/protobuf-message.ts';

/** A field: its name in JSON and CBOR, and its number in protobuf. */
export type Field = readonly [name: string, number: number];

/** A part of a stored object, in any encoding. A field of another type than expected counts as absent. */
export interface Fields {
  /** Whether the field is present and not null. */
  has(field: Field): boolean;
  child(field: Field): Fields | undefined;
  children(field: Field): Fields[];
  /** Latin-1 text, like keys. Empty if absent. */
  text(field: Field): string;
  texts(field: Field): string[];
  /** 0 if absent. 1 for `true`. */
  integer(field: Field): number;
}

/** Longer texts are cut. No name in Kubernetes is longer. */
export const MAX_TEXT_LENGTH = 512;

/** @returns `undefined` if the bytes are not a protobuf message. */
export function protobufFields(bytes: Buffer): Fields | undefined {
  const message = parseMessage(bytes);
  if (message === undefined) return undefined;
  const all = ([, number]: Field): Buffer[] =>
    (allBytesIn(bytes, number) ?? []).map(({ start, end }) => bytes.subarray(start, end));
  const children = (field: Field): Fields[] => all(field).flatMap((part) => protobufFields(part) ?? []);
  const texts = (field: Field): string[] =>
    all(field).map((part) => part.toString('latin1', 0, MAX_TEXT_LENGTH));
  return {
    has: ([, number]) => message.has(number),
    child: (field) => children(field).at(-1),
    children,
    text: (field) => texts(field).at(-1) ?? '',
    texts,
    integer: ([, number]) => numberIn(message, number) ?? 0,
  };
}

/** @returns `undefined` if the bytes are not a JSON object. */
export function jsonFields(bytes: Buffer): Fields | undefined {
  try {
    return parsedFields(JSON.parse(bytes.toString('latin1')));
  } catch {
    return undefined;
  }
}

function parsedFields(parsed: unknown): Fields | undefined {
  if (typeof parsed !== 'object' || parsed === null || Array.isArray(parsed)) return undefined;
  const valueOf = ([name]: Field): unknown => (parsed as Record<string, unknown>)[name] ?? undefined;
  const listOf = (field: Field): unknown[] => [valueOf(field)].flat();
  const textOf = (value: unknown): string =>
    typeof value === 'string' ? value.slice(0, MAX_TEXT_LENGTH) : '';
  return {
    has: (field) => valueOf(field) !== undefined,
    child: (field) => parsedFields(valueOf(field)),
    children: (field) => listOf(field).flatMap((item) => parsedFields(item) ?? []),
    text: (field) => textOf(valueOf(field)),
    texts: (field) => listOf(field).map(textOf),
    integer: (field) => {
      const value = valueOf(field);
      return typeof value === 'number' ? value : Number(value === true);
    },
  };
}
