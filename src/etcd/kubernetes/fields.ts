import { bytesIn, fieldAt, numberIn, parseProtobuf, type Span } from '../../base/encodings/protobuf.ts';

/** A field: its name in JSON and CBOR, and its number in protobuf. */
export type ObjectField = readonly [name: string, number: number];

/** A part of a stored object, in any encoding. A field of another type than expected counts as absent. */
export interface Fields {
  /** Whether the field is present and not null. */
  has(field: ObjectField): boolean;
  child(field: ObjectField): Fields | undefined;
  children(field: ObjectField): Fields[];
  /** Latin-1 text, like keys. Empty if absent. */
  text(field: ObjectField): string;
  texts(field: ObjectField): string[];
  /** 0 if absent. 1 for `true`. */
  integer(field: ObjectField): number;
}

/** Longer texts are cut. No name in Kubernetes is longer. */
export const MAX_TEXT_LENGTH = 512;
/** Longer lists are cut. By default, a whole cluster has 2,768 node ports. */
export const MAX_LIST_LENGTH = 10_000;

/** @returns `undefined` if the bytes are not a protobuf message. */
export function protobufFields(bytes: Buffer): Fields | undefined {
  const message = parseProtobuf(bytes);
  if (message === undefined) return undefined;
  const last = ([, number]: ObjectField): Span | undefined =>
    message.has(number) ? bytesIn(message, number) : undefined;
  const fieldsAt = (span: Span | undefined): Fields | undefined =>
    span && protobufFields(bytes.subarray(span.start, span.end));
  const textAt = (span: Span | undefined): string =>
    span ? bytes.toString('latin1', span.start, Math.min(span.end, span.start + MAX_TEXT_LENGTH)) : '';
  return {
    has: ([, number]) => message.has(number),
    child: (field) => fieldsAt(last(field)),
    children: (field) => spansOf(bytes, field).flatMap((span) => fieldsAt(span) ?? []),
    text: (field) => textAt(last(field)),
    texts: (field) => spansOf(bytes, field).map(textAt),
    integer: ([, number]) => numberIn(message, number) ?? 0,
  };
}

function spansOf(message: Buffer, [, number]: ObjectField): Span[] {
  const spans: Span[] = [];
  let found = fieldAt(message, 0);
  while (found !== undefined && spans.length < MAX_LIST_LENGTH) {
    if (found.number === number && 'start' in found.value) spans.push(found.value);
    found = fieldAt(message, found.value.end);
  }
  return spans;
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
  const valueOf = ([name]: ObjectField): unknown => (parsed as Record<string, unknown>)[name] ?? undefined;
  const listOf = (field: ObjectField): unknown[] => {
    const list = valueOf(field);
    return Array.isArray(list) ? list.slice(0, MAX_LIST_LENGTH) : [];
  };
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
