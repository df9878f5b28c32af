import { expect, test } from 'vitest';
import { GATE_SEEDS, MATRIX_SEEDS } from '../gate-seeds.ts';
import { scenarioOf } from '../generate.ts';
import { scenarioLines, type Scenario, type Step } from '../scenario.ts';

const MANY = Array.from({ length: 2000 }, (_, seed) => scenarioOf(seed));

/** The compiler requires each kind. */
const KINDS: Record<Step['kind'], true> = {
  write: true,
  delete: true,
  lease: true,
  compact: true,
  snapshot: true,
  restore: true,
  'add-user': true,
  'add-role': true,
  'enable-auth': true,
  'respell-url': true,
  alarm: true,
  grow: true,
  tidy: true,
  'lower-quota': true,
  kill: true,
  freeze: true,
  wipe: true,
  'wipe-and-start': true,
  lag: true,
  return: true,
  'cut-off': true,
  'break-login': true,
  'stop-agent': true,
};

/** Returns each choice of a scenario, apart from counts and hosts. */
function choicesOf({
  members,
  login,
  hasSmallQuota,
  isOld,
  history,
  disaster,
  operator,
}: Scenario): string[] {
  const parts = [{ members, login, hasSmallQuota, isOld }, operator, ...history, ...disaster];
  return [
    ...parts.flatMap((part) =>
      Object.entries(part).flatMap(([name, value]) =>
        /^(count|hosts?)$/.test(name) ? [] : `${name}: ${String(value)}`,
      ),
    ),
    ...disaster.flatMap(({ kind }) => (kind === 'break-login' ? `broken login: ${login}` : [])),
  ];
}

test('a seed always gives the same scenario, and other seeds give others', () => {
  expect(MANY.map(({ seed }) => scenarioOf(seed))).toEqual(MANY);
  expect(new Set(MANY.map((scenario) => scenarioLines(scenario).join())).size).toBe(MANY.length);
});

test('a seed means the same on every machine', () => {
  expect(scenarioLines(scenarioOf(13))).toEqual([
    'cluster:  3 members, login: none',
    'history:  write 10; snapshot h1 skipsUnchanged; write 18; compact; add-role; snapshot h1',
    'disaster: lag h1; write 15; add-role; kill h3',
    'operator: give-up on h3, disarms alarms',
  ]);
});

test('the seeds of the gate and the matrix have every kind of step, and every choice of the generator', () => {
  const covered = new Set([...GATE_SEEDS, ...MATRIX_SEEDS].map(scenarioOf).flatMap(choicesOf));
  const all = new Set([...Object.keys(KINDS).map((kind) => `kind: ${kind}`), ...MANY.flatMap(choicesOf)]);
  expect([...all].filter((choice) => !covered.has(choice))).toEqual([]);
});

test('every scenario has a fault, and leaves an agent for the operator', () => {
  const isPlayable = ({ disaster, members }: Scenario): boolean =>
    disaster.length > 0 &&
    disaster.every((step) => step.kind !== 'stop-agent' || step.hosts.length < members);
  expect(MANY.filter((scenario) => !isPlayable(scenario))).toEqual([]);
});
