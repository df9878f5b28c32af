import { allBytesIn, type Span } from '../../base/encodings/protobuf.ts';
import { cborFields } from './cbor-fields.ts';
import { jsonFields, MAX_TEXT_LENGTH, protobufFields, type ObjectField, type Fields } from './fields.ts';

// The numbers are from generated.proto in k8s.io/apimachinery (runtime, meta/v1) and k8s.io/api (core/v1).
// Kubernetes never changes them.
const ENVELOPE = { typeMeta: ['', 1], raw: ['', 2] } as const;
const TYPE = { apiVersion: ['apiVersion', 1], kind: ['kind', 2] } as const;
const OBJECT = { metadata: ['metadata', 1], spec: ['spec', 2] } as const;
const CONFIG_MAP = { data: 2, key: 1, value: 2 } as const;
const UID: ObjectField = ['uid', 5];
const DELETION_TIMESTAMP: ObjectField = ['deletionTimestamp', 9];
const OWNER_REFERENCES: ObjectField = ['ownerReferences', 13];
const OWNER = {
  kind: ['kind', 1],
  name: ['name', 3],
  uid: ['uid', 4],
  apiVersion: ['apiVersion', 5],
  controller: ['controller', 6],
} as const;

const PROTOBUF_MARK = Buffer.from('k8s\0');
const ENCRYPTED_MARK = Buffer.from('k8s:enc:');
const CBOR_MARK = Buffer.of(0xd9, 0xd9, 0xf7);
const JSON_MARK = Buffer.from('{');

/** The API server accepts requests of 3 MiB. Parsing a value needs a multiple of its size. */
const MAX_VALUE_BYTES = 4 << 20;
const MAX_OWNERS = 64;

/** Texts are Latin-1, like keys. */
export interface ObjectType {
  readonly kind: string;
  /** Empty for the core group. */
  readonly group: string;
}

export interface Owner extends ObjectType {
  readonly name: string;
  readonly uid: string;
  readonly isController: boolean;
}

export interface StoredObject extends ObjectType {
  readonly uid: string;
  /** It has a deletion timestamp. For a Namespace, this is the phase Terminating. */
  readonly isInDeletion: boolean;
  readonly owners: readonly Owner[];
  /** Reads the field `spec`. In protobuf, only kinds that have a spec have it at this number. */
  readonly spec: () => Fields | undefined;
}

export function isEncrypted(value: Buffer): boolean {
  return beginsWith(value, ENCRYPTED_MARK);
}

/** Returns the provider and the name of the key, such as `aesgcm:v1:key1`. `undefined` for a plain value. */
export function encryptionKeyOf(value: Buffer): string | undefined {
  if (!isEncrypted(value)) return undefined;
  return value.toString('latin1', ENCRYPTED_MARK.length, MAX_TEXT_LENGTH).split(':', 3).join(':');
}

/** Reads a value in protobuf, JSON or CBOR. @returns `undefined` if it is encrypted, or no object. */
export function readObject(value: Buffer): StoredObject | undefined {
  const { type, object } = (value.length > MAX_VALUE_BYTES ? undefined : decode(value)) ?? {};
  const metadata = object?.child(OBJECT.metadata);
  if (type === undefined || metadata === undefined) return undefined;
  const [kind, apiVersion] = [type.text(TYPE.kind), type.text(TYPE.apiVersion)];
  if (kind === '' || apiVersion === '') return undefined;
  return {
    kind: ownCopy(kind),
    group: groupOf(apiVersion),
    uid: ownCopy(metadata.text(UID)),
    isInDeletion: metadata.has(DELETION_TIMESTAMP),
    owners: metadata.children(OWNER_REFERENCES).slice(0, MAX_OWNERS).map(ownerOf),
    spec: () => object?.child(OBJECT.spec),
  };
}

/** Returns a whole entry of a ConfigMap's `data`, in protobuf or JSON. `Fields` would cut the text. */
export function configMapEntry(value: Buffer, name: string): string | undefined {
  if (readObject(value)?.kind !== 'ConfigMap') return undefined;
  if (beginsWith(value, JSON_MARK)) {
    const entry = (JSON.parse(value.toString()) as { data?: Record<string, unknown> | null }).data?.[name];
    return typeof entry === 'string' ? entry : undefined;
  }
  const entry = partsOf(value.subarray(PROTOBUF_MARK.length), ENVELOPE.raw[1])
    .flatMap((object) => partsOf(object, CONFIG_MAP.data))
    .find((pair) => partsOf(pair, CONFIG_MAP.key)[0]?.toString() === name);
  return entry && partsOf(entry, CONFIG_MAP.value)[0]?.toString();
}

function partsOf(message: Buffer, field: number): Buffer[] {
  return (allBytesIn(message, field) ?? []).map(({ start, end }: Span) => message.subarray(start, end));
}

interface Decoded {
  readonly type: Fields | undefined;
  readonly object: Fields | undefined;
}

function decode(value: Buffer): Decoded | undefined {
  if (beginsWith(value, PROTOBUF_MARK)) {
    const envelope = protobufFields(value.subarray(PROTOBUF_MARK.length));
    return { type: envelope?.child(ENVELOPE.typeMeta), object: envelope?.child(ENVELOPE.raw) };
  }
  const isCbor = beginsWith(value, CBOR_MARK);
  if (!isCbor && !beginsWith(value, JSON_MARK)) return undefined;
  const object = isCbor ? cborFields(value) : jsonFields(value);
  return { type: object, object };
}

function ownerOf(reference: Fields): Owner {
  return {
    kind: ownCopy(reference.text(OWNER.kind)),
    group: groupOf(reference.text(OWNER.apiVersion)),
    name: ownCopy(reference.text(OWNER.name)),
    uid: ownCopy(reference.text(OWNER.uid)),
    isController: reference.integer(OWNER.controller) === 1,
  };
}

function groupOf(apiVersion: string): string {
  return ownCopy(apiVersion.slice(0, Math.max(0, apiVersion.indexOf('/'))));
}

/** A slice of a string keeps the whole string in memory. */
function ownCopy(text: string): string {
  return Buffer.from(text, 'latin1').toString('latin1', 0, MAX_TEXT_LENGTH);
}

function beginsWith(value: Buffer, mark: Buffer): boolean {
  return mark.equals(value.subarray(0, mark.length));
}
