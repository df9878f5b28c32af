import { readdir, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { openPlanStore } from '../../../src/agent/control/plan-store.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { canonicalSha256 } from '../../../src/formats/fields/canonical-json.ts';
import { samplePlan } from '../../support/control-samples.ts';
import { silentLog } from '../../support/silent-log.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';

const MINUTE_MS = 60_000;

test('the beginning of a hash selects a plan, unless several plans have it', async () => {
  await using directory = await temporaryDirectory();
  const plans = Array.from({ length: 17 }, (_, number) => {
    const sample = samplePlan({ decided: { clusterToken: `lifeboat-${String(number).padStart(16, '0')}` } });
    return { ...sample, hash: canonicalSha256(sample.decided) };
  });
  // Of 17 hashes, at least two begin with the same of 16 digits.
  const twinOf = ({ hash }: (typeof plans)[number]) =>
    plans.find((other) => other.hash !== hash && other.hash.startsWith(hash.slice(0, 1)));
  const first = plans.find((plan) => twinOf(plan) !== undefined);
  const second = first && twinOf(first);
  if (first === undefined || second === undefined) throw new Error('unreachable');
  const madeAtMs = Date.parse(first.measured.at);
  const store = await openPlanStore(directory.path, { ...systemClock, now: () => madeAtMs }, silentLog);
  await store.keep(first);
  await store.keep(second);

  await expect(store.take(first.hash.slice(0, 1))).rejects.toMatchObject({ code: 'ID_AMBIGUOUS' });
  expect(await store.take(first.hash.slice(0, 8))).toEqual(first);
  await expect(store.take(first.hash.slice(0, 8))).rejects.toMatchObject({ code: 'PLAN_UNKNOWN' });
  expect(await store.take(second.hash)).toEqual(second);
});

test('a plan can be run once, and for 15 minutes', async () => {
  await using directory = await temporaryDirectory();
  const sample = samplePlan();
  const plan = { ...sample, hash: canonicalSha256(sample.decided) };
  const madeAtMs = Date.parse(plan.measured.at);
  const storeAt = (ageMs: number) =>
    openPlanStore(directory.path, { ...systemClock, now: () => madeAtMs + ageMs }, silentLog);

  await (await storeAt(0)).keep(plan);
  expect(await (await storeAt(15 * MINUTE_MS)).take(plan.hash)).toEqual(plan);
  await expect((await storeAt(0)).take(plan.hash)).rejects.toMatchObject({ code: 'PLAN_UNKNOWN' });

  await (await storeAt(0)).keep(plan);
  await expect((await storeAt(16 * MINUTE_MS)).take(plan.hash)).rejects.toMatchObject({
    code: 'PLAN_EXPIRED',
  });
});

test('other files in the directory do not prevent a new plan', async () => {
  await using directory = await temporaryDirectory();
  const sample = samplePlan();
  const plan = { ...sample, hash: canonicalSha256(sample.decided) };
  const clock = { ...systemClock, now: () => Date.parse(plan.measured.at) };
  const store = await openPlanStore(directory.path, clock, silentLog);
  const plans = join(directory.path, 'plans');
  const other = 'a'.repeat(64);
  for (const name of [`${other}.json.partial`, `${other}.json`, 'notes'])
    await writeFile(join(plans, name), '');

  await store.keep(plan);

  expect(await store.take(plan.hash)).toEqual(plan);
  await openPlanStore(directory.path, clock, silentLog);
  expect(await readdir(plans)).toEqual(['notes']);
});
