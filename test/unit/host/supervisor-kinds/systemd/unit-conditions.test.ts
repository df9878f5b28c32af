import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { findHoldProblem } from '../../../../../src/host/supervisor-kinds/systemd/unit-conditions.ts';

const HOLD = '/var/lib/etcd-lifeboat/hold';
const PERMIT = '/run/etcd-lifeboat/start-permit';
const ETCD = { unit: 'etcd.service', holdFile: HOLD, permitFile: PERMIT };
const UNIT = '[Unit]\nDescription=etcd\n[Service]\nExecStart=/usr/bin/etcd\n';
const DROP_IN = readFileSync(new URL('../../../../../systemd/etcd-hold.conf', import.meta.url), 'utf8');
const BOTH = `ConditionPathExists=|!${HOLD}\nConditionPathExists=|${PERMIT}\n`;

test('a unit with the drop-in of this repository respects the hold', () => {
  expect(findHoldProblem([UNIT, DROP_IN], ETCD)).toBeUndefined();
});

const NO_HOLD = `the unit has no ConditionPathExists=|!${HOLD}`;
const NO_PERMIT = `the unit has no ConditionPathExists=|${PERMIT}`;

test.each([
  ['there is no condition', UNIT, NO_HOLD],
  ['the condition names another file', BOTH.replace(HOLD, '/var/lib/other/hold'), NO_HOLD],
  ['the condition is not negated', BOTH.replace('!', ''), NO_HOLD],
  ['the conditions stand in the wrong section', `[Service]\n${BOTH}`, NO_HOLD],
  ['the condition is commented out', `#${BOTH}`, NO_HOLD],
  ['a later drop-in clears conditions of every kind', `${BOTH}ConditionHost=\n`, NO_HOLD],
  ['they are assertions', BOTH.replaceAll('Condition', 'Assert'), NO_HOLD],
  ['there is no condition for the start permit', `ConditionPathExists=|!${HOLD}\n`, NO_PERMIT],
  ['the permit belongs to another agent', BOTH.replace('/run/etcd', '/run/other'), NO_PERMIT],
  [
    'an older drop-in has no condition for the permit',
    `ConditionPathExists=!${HOLD}\n`,
    `ConditionPathExists=!${HOLD} prevents also the agent from starting etcd`,
  ],
  [
    'a third condition has the mark |',
    `${BOTH}ConditionPathExists=| !/etc/no-etcd\n`,
    'ConditionPathExists=|!/etc/no-etcd lets systemd start etcd under the hold',
  ],
])('a unit does not respect the hold when %s', (_, text, reason) => {
  expect(findHoldProblem([UNIT, `[Unit]\n${text}`], ETCD)).toBe(reason);
});

test('an empty condition removes only earlier ones, and conditions of other kinds are ignored', () => {
  const others = '[Unit]\nConditionPathExists=|/etc/other\nConditionPathExists=\n';
  expect(findHoldProblem([others, DROP_IN, '[Unit]\nConditionHost=!x\n'], ETCD)).toBeUndefined();
  expect(findHoldProblem([DROP_IN, '[Unit]\nAssertHost=|x\nAssertHost=\n'], ETCD)).toBeUndefined();
});

test('a backslash continues a line, and spaces are ignored', () => {
  const text = `[Unit]\nConditionPathExists=\\\n  | ! ${HOLD}\nConditionPathExists = | ${PERMIT}\n`;
  expect(findHoldProblem([text], ETCD)).toBeUndefined();
});

test('the drop-in for several instances of etcd covers the hold of each instance', () => {
  const dropIn = readFileSync(new URL('../../../../../systemd/etcd-hold@.conf', import.meta.url), 'utf8');
  const holdFile = '/var/lib/etcd-lifeboat-two/hold';
  const permitFile = '/run/etcd-lifeboat-two/start-permit';
  const two = { unit: 'etcd@two.service', holdFile, permitFile };
  expect(findHoldProblem([UNIT, dropIn], two)).toBeUndefined();
  expect(findHoldProblem([UNIT, dropIn], { ...two, unit: 'etcd@three.service' })).toMatch(
    /^the unit has no /,
  );
});

test.each([
  ['%n', 'etcd@a-b.service'],
  ['%N', 'etcd@a-b'],
  ['%p', 'etcd'],
  ['%i', 'a-b'],
  ['%%i', '%i'],
])('%s in a condition stands for %s', (specifier, name) => {
  const text = `[Unit]\n${BOTH.replace(HOLD, `/var/${specifier}/hold`)}`;
  const instance = { ...ETCD, unit: 'etcd@a-b.service', holdFile: `/var/${name}/hold` };
  expect(findHoldProblem([text], instance)).toBeUndefined();
});

test('a condition with an unknown specifier does not count', () => {
  const text = `[Unit]\n${BOTH.replace('/var/lib', '%S')}`;
  expect(findHoldProblem([text], ETCD)).toBe(NO_HOLD);
});
