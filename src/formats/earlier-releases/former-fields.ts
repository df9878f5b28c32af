import type { FormerField } from './former-names.ts';

type JsonObject = Record<string, unknown>;

/** Returns `document` as JSON text, with each former field beside today's. */
export function jsonWithFormerFields(document: unknown, fields: readonly FormerField[] = []): string {
  const text = JSON.stringify(document);
  // A copy of a long list needs much memory.
  const mayApply = ({ within, today }: FormerField): boolean =>
    [...(within?.replaceAll('[]', '').split('.') ?? []), today].every((name) => text.includes(`"${name}":`));
  if (!fields.some(mayApply)) return text;
  const copy: unknown = JSON.parse(text);
  for (const { within, former, today } of fields) {
    for (const object of objectsAt(copy, within)) {
      if (today in object) object[former] = object[today];
    }
  }
  return JSON.stringify(copy);
}

/** Returns a copy of parsed JSON in which former fields have today's names. A field with both names keeps both. */
export function withTodaysFields(document: unknown, fields: readonly FormerField[] = []): unknown {
  if (fields.length === 0) return document;
  const copy = structuredClone(document);
  // Outer fields first, because the paths use today's names.
  for (const { within, former, today } of fields.toReversed()) {
    for (const object of objectsAt(copy, within)) {
      if (!(former in object) || today in object) continue;
      object[today] = object[former];
      Reflect.deleteProperty(object, former);
    }
  }
  return copy;
}

function objectsAt(document: unknown, path: string | undefined): JsonObject[] {
  let objects = [document].filter(isJsonObject);
  for (const part of path?.split('.') ?? []) {
    const values = objects.map((object) => object[part.replace('[]', '')]);
    objects = (part.endsWith('[]') ? values.filter(Array.isArray).flat() : values).filter(isJsonObject);
  }
  return objects;
}

export function isJsonObject(value: unknown): value is JsonObject {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
