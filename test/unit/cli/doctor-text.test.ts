import { expect, test } from 'vitest';
import { doctorText, verboseDoctorText } from '../../../src/cli/host/doctor-text.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import { reportOf, type DoctorCheck, type HostReport } from '../../../src/formats/status/doctor-report.ts';

const OK: DoctorCheck = { id: 'etcd.member', status: 'ok', found: 'it serves' };
const SKIPPED: DoctorCheck = { id: 'mesh.clock', status: 'skipped', found: 'no peer is connected' };
const WARN: DoctorCheck = { id: 'etcd.quota', status: 'warn', found: 'it is 80% full', hint: 'Compact it.' };
const FAIL: DoctorCheck = { id: 'mesh.peer', status: 'fail', found: 'no link', hint: 'Open the port.' };

function host(agent: string, ...checks: DoctorCheck[]): HostReport {
  return { agent, by: 'agent', user: 'etcd', checkedAt: '2026-11-23T15:00:00Z', checks };
}

test('a healthy host takes two lines', () => {
  expect(doctorText(reportOf([host('h1', OK, OK)]), plain)).toEqual([
    'h1  checked by its agent, user etcd',
    '2 ok, 0 warn, 0 fail, 0 skipped',
  ]);
});

test('failures come first, and skipped checks are only named', () => {
  expect(doctorText(reportOf([host('h1', OK, SKIPPED, WARN, FAIL)]), plain).slice(1)).toEqual([
    '',
    'fail  mesh.peer   no link',
    '                  → Open the port.',
    'warn  etcd.quota  it is 80% full',
    '                  → Compact it.',
    '',
    'skipped  mesh.clock (--verbose shows why)',
    '1 ok, 1 warn, 1 fail, 1 skipped',
  ]);
});

test('a finding of several hosts stands once, and so does the advice for similar findings', () => {
  const fuller = { ...WARN, found: 'it is 85% full' };
  const hosts = [host('h1', WARN, FAIL), host('h2', fuller, FAIL), host('h3', WARN, FAIL)];

  expect(doctorText(reportOf(hosts), plain).slice(4)).toEqual([
    'fail  mesh.peer   on each host: no link',
    '                  → Open the port.',
    'warn  etcd.quota  on h1, h3: it is 80% full',
    'warn  etcd.quota  on h2: it is 85% full',
    '                  → Compact it.',
    '',
    '0 ok, 3 warn, 3 fail, 0 skipped',
  ]);
});

test('the same finding with another advice keeps both', () => {
  const hosts = [host('h1', FAIL), host('h2', { ...FAIL, hint: 'Start the agent.' })];

  expect(doctorText(reportOf(hosts), plain).join('\n')).toMatch(
    /on h1: .*\n.*Open .*\n.*on h2: .*\n.*Start /,
  );
});

test('the verbose text has each check of each host', () => {
  expect(verboseDoctorText(reportOf([host('h1', OK, SKIPPED), host('h2', OK)]), plain)).toEqual([
    'h1  checked by its agent, user etcd',
    'ok       etcd.member  it serves',
    'skipped  mesh.clock   no peer is connected',
    '1 ok, 0 warn, 0 fail, 1 skipped',
    '',
    'h2  checked by its agent, user etcd',
    'ok  etcd.member  it serves',
    '1 ok, 0 warn, 0 fail, 0 skipped',
  ]);
});
