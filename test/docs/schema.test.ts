import { Ajv } from 'ajv';
import { expect, test } from 'vitest';
import { parse } from 'yaml';
import { configSchema } from '../../src/host/config/sections/config-schema.ts';
import { STAGES } from '../../tools/gate/jobs.ts';
import { alternatives, uncommented } from '../support/example-alternatives.ts';
import { markdownFiles, readPage } from '../support/markdown.ts';

type Sections = Record<string, object>;

const validate = new Ajv({ strict: false }).compile(
  JSON.parse(await readPage('docs/config.schema.json')) as object,
);
const example = await readPage('config.example.yaml');

function errorsOf(config: unknown): unknown {
  return validate(config) ? [] : validate.errors;
}

/** A page shows only the keys that it explains. */
function completed(part: Sections): Sections {
  const whole = parse(example) as Sections;
  return {
    ...whole,
    ...Object.fromEntries(Object.entries(part).map(([name, keys]) => [name, { ...whole[name], ...keys }])),
  };
}

test('the JSON Schema accepts the example, also with each of its alternatives', () => {
  for (const text of [example, ...alternatives(uncommented(example))])
    expect(errorsOf(parse(text))).toEqual([]);
});

test('the JSON Schema accepts each configuration in the docs', async () => {
  const pages = await Promise.all((await markdownFiles()).map((file) => readPage(file)));
  const parts = [...pages.join('').matchAll(/```yaml\n(.*?)```/gs)]
    .map(([, text = '']) => parse(text) as Sections)
    .filter((part) => Object.keys(part).some((name) => name in configSchema.shape));
  expect(parts.length).toBeGreaterThanOrEqual(5);
  for (const part of parts) expect([part, errorsOf(completed(part))]).toEqual([part, []]);
});

test('the JSON Schema accepts one value for a list, and refuses a misspelt key', () => {
  expect(errorsOf(completed({ etcd: { peerUrls: 'http://h1:2380' } }))).toEqual([]);
  expect(errorsOf(completed({ snapshots: { shedule: {} } }))).toMatchObject([
    { params: { additionalProperty: 'shedule' } },
  ]);
});

test('the workflow has a job for each stage of the gate', async () => {
  expect(parse(await readPage('.github/workflows/gate.yml'))).toHaveProperty(
    'jobs.stage.strategy.matrix.stage',
    STAGES,
  );
});
