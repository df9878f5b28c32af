import { expect, test } from 'vitest';
import * as z from 'zod';
import { meshFrame, ticketParams, ticketResult } from '../../../src/formats/agents/mesh-frame.ts';
import { parseMessage } from '../../../src/formats/fields/parse-message.ts';
import { CONTROL_METHODS } from '../../../src/formats/methods/control.ts';
import { PEER_METHODS } from '../../../src/formats/methods/peer-methods.ts';

type Schema = z.core.$ZodTypes;

/** Each method has its own schema for these fields. */
const ANYTHING = new Set(['mesh frame.params', 'mesh frame.result']);
const WITHOUT_SIZE = new Set(['number', 'int', 'boolean', 'literal', 'enum', 'object', 'union']);

/** Returns the fields of a schema that accept a value of any length. */
function unlimited(schema: Schema, name: string): string[] {
  const parts = partsOf(schema, name).flatMap(([part, partName]) => unlimited(part, partName));
  return hasLimit(schema, name) ? parts : [name, ...parts];
}

function hasLimit({ _zod: { def } }: Schema, name: string): boolean {
  if (def.type === 'string' || def.type === 'array')
    return def.checks?.some((check) => check._zod.def.check === 'max_length') ?? false;
  if (def.type === 'pipe') return def.out._zod.def.type === 'transform' || isLimitedRecord(def);
  return WITHOUT_SIZE.has(def.type) || 'innerType' in def || ANYTHING.has(name);
}

/** zod has no maximum for records. A check in front of the record counts the entries. */
function isLimitedRecord({ in: before, out }: z.core.$ZodPipeDef): boolean {
  const many = Object.fromEntries(Array.from({ length: 2000 }, (_, at) => [`k${at}`, 'x']));
  return out._zod.def.type === 'record' && !z.safeParse(before, many).success;
}

function partsOf({ _zod: { def } }: Schema, name: string): [Schema, string][] {
  if (def.type === 'object')
    return Object.entries(def.shape).map(([key, field]) => [field as Schema, `${name}.${key}`]);
  if (def.type === 'array') return [[def.element as Schema, `${name}[]`]];
  if (def.type === 'union') return def.options.map((option) => [option as Schema, name]);
  // The other side of `keepAsWritten` only converts.
  if (def.type === 'pipe')
    return partsOf((def.out._zod.def.type === 'transform' ? def.in : def.out) as Schema, name);
  if (def.type === 'record') return [def.keyType, def.valueType].map((part) => [part as Schema, `${name}{}`]);
  return 'innerType' in def ? [[def.innerType as Schema, name]] : [];
}

const messages: [string, z.ZodType][] = [
  ['mesh frame', meshFrame],
  ['parameters of mesh.ticket', ticketParams],
  ['result of mesh.ticket', ticketResult],
  ...Object.entries(PEER_METHODS).flatMap(([method, { params, result }]): [string, z.ZodType][] => [
    [`parameters of ${method}`, params],
    [`result of ${method}`, result],
  ]),
  ...Object.entries(CONTROL_METHODS).map(([method, { params }]): [string, z.ZodType] => [
    `parameters of ${method} on the control socket`,
    params,
  ]),
];

test.each(messages)('%s: every string, list and record has a maximum', (name, schema) => {
  expect(unlimited(schema as unknown as Schema, name)).toEqual([]);
});

test('finds a field without a maximum', () => {
  const schema = z.object({
    text: z.string(),
    list: z.array(z.string().max(1)).min(1).optional(),
    union: z.union([z.int(), z.array(z.string().nullable()).max(1), z.string().regex(/^a$/)]),
    map: z.record(z.string().max(1), z.int()),
    any: z.unknown(),
  });
  expect(unlimited(schema as unknown as Schema, 'x')).toEqual([
    'x.text',
    'x.list',
    'x.union[]',
    'x.union',
    'x.map',
    'x.any',
  ]);
});

// The time limit of the test is the assertion. With every error in the message, each takes a minute.
test.each([
  ['restore.advance', '{"plan":{"version":1,"decided":{"hosts":[ITEMS]}}}', '{}'],
  ['restore.promise', '{"plan":{"version":1,"decided":{"without":[ITEMS]}}}', '0'],
  ['generation.exchange', '{"generations":[{"members":[ITEMS]}]}', '{"peerUrls":[0,0,0,0,0,0]}'],
  ['host.probe', '{"urls":[ITEMS]}', '""'],
] as const)('%s rejects 1 MiB of small items at the first error', (method, frame, item) => {
  const items = Array<string>(Math.floor(2 ** 20 / (item.length + 1))).fill(item);
  const message: unknown = JSON.parse(frame.replace('ITEMS', items.join()));
  const parse = (): unknown => parseMessage(PEER_METHODS[method].params, message, method);
  expect(parse).toThrow(expect.objectContaining({ code: 'FRAME_INVALID' }) as Error);
});

test('an invalid message is reported with its first invalid field', () => {
  const message = { urls: ['http://h1:2380', 5, 6] };
  const parse = (): unknown => parseMessage(PEER_METHODS['host.probe'].params, message, 'parameters');
  expect(parse).toThrow('invalid parameters: urls.1: Invalid input: expected string, received number');
});
