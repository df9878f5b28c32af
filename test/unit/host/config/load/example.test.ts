import { readFile } from 'node:fs/promises';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { parseConfig } from '../../../../../src/host/config/load/load-config.ts';
import { configKeys } from '../../../../../tools/generate/config-keys.ts';
import { alternatives, uncommented } from '../../../../support/example-alternatives.ts';

const example = await readFile(new URL('../../../../../config.example.yaml', import.meta.url), 'utf8');

/** The example lists peers and rules. The defaults are an empty list and a number. */
const NOT_DEFAULTS = ['mesh.peers', 'snapshots.keep', 'snapshots.offsite.keep'];

test('the example is a valid configuration', () => {
  expect(parseConfig(example, 'config.example.yaml').agent.name).toBe('host1.example.org');
});

test('with every key uncommented, each alternative is a valid configuration', () => {
  const variants = alternatives(uncommented(example));
  expect(variants).toHaveLength(24);
  for (const variant of variants) expect(() => parseConfig(variant, 'config.example.yaml')).not.toThrow();
});

test('the example contains exactly the keys of the schema that are not deprecated', () => {
  const current = configKeys().filter(({ description }) => !description.startsWith('Deprecated'));
  const known = new Set(current.map(({ path }) => path));
  const shown = new Set(alternatives(uncommented(example)).flatMap((text) => [...valuesOf(text).keys()]));
  expect([...known].filter((path) => !shown.has(path))).toEqual([]);
  expect([...shown].filter((path) => !known.has(path))).toEqual([]);
});

test('keys that are commented out show their defaults', () => {
  const defaults = new Map(configKeys().map(({ path, fallback }) => [path, fallback]));
  const set = valuesOf(example);
  const shown: [string, unknown][] = [];
  for (const variant of alternatives(uncommented(example))) {
    for (const [path, value] of valuesOf(variant)) {
      if (set.has(path) || defaults.get(path) === undefined || NOT_DEFAULTS.includes(path)) continue;
      shown.push([path, value]);
    }
  }
  expect(shown.length).toBeGreaterThan(20);
  expect(shown).toEqual(shown.map(([path]) => [path, defaults.get(path)]));
});

/** Returns all keys with their values, under the same names as `configKeys`. */
function valuesOf(text: string): Map<string, unknown> {
  const values = new Map<string, unknown>();
  const walk = (value: unknown, path: string): void => {
    if (path !== '') values.set(path, value);
    if (Array.isArray(value)) {
      for (const item of value) if (isGroup(item)) walkGroup(item, `${path}[]`);
    } else if (isGroup(value)) {
      walkGroup(value, path === 'supervisor' ? `supervisor(${String(value['kind'])})` : path);
    }
  };
  const walkGroup = (group: Readonly<Record<string, unknown>>, path: string): void => {
    for (const [name, value] of Object.entries(group)) walk(value, path === '' ? name : `${path}.${name}`);
  };
  walk(parse(text), '');
  return values;
}

function isGroup(value: unknown): value is Readonly<Record<string, unknown>> {
  return typeof value === 'object' && value !== null && !Array.isArray(value);
}
