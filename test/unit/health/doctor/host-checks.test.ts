import { describe, expect, test } from 'vitest';
import {
  explainStoppedEtcd,
  stoppedEtcdText,
} from '../../../../src/health/advice/stopped-etcd/explain-stopped-etcd.ts';
import { checkConfig, checkSocketGroup, checkState } from '../../../../src/health/doctor/checks/agent.ts';
import { checkDirectory } from '../../../../src/health/doctor/checks/data.ts';
import { checkMember, runningProcess, stoppedProcess } from '../../../../src/health/doctor/checks/member.ts';
import { checkPeers } from '../../../../src/health/doctor/checks/peers.ts';
import {
  checkFreshness,
  checkListener,
  checkSchedule,
} from '../../../../src/health/doctor/checks/snapshots.ts';
import { checkHold, checkVisibility } from '../../../../src/health/doctor/checks/supervisor.ts';
import { mountOf, type DirectoryFacts } from '../../../../src/health/doctor/probe-directory.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';

const NOW = Date.parse('2026-11-23T12:00:00Z');

describe('a data directory', () => {
  const SOUND: DirectoryFacts = {
    path: '/var/lib/etcd',
    mount: { type: 'xfs', mountPoint: '/var', source: '/dev/sda1', readOnly: false },
    owner: 'etcd:etcd',
    mode: 0o700,
    setAside: [],
    probe: { memberIsMount: false, reflink: 'shared' },
  };
  const statusOf = (facts: Partial<DirectoryFacts>, runs = true) =>
    checkDirectory({ ...SOUND, ...facts }, runs).map(({ status }) => status);
  const onType = (type: string) => ({ mount: { type, mountPoint: '/', source: 'x', readOnly: false } });

  test.each<[string, Partial<DirectoryFacts>, string[]]>([
    ['as it should be', {}, ['ok', 'ok', 'ok']],
    ['on a network', onType('nfs4'), ['warn', 'ok', 'ok']],
    ['in memory', onType('tmpfs'), ['warn', 'ok', 'ok']],
    ['open to all', { mode: 0o755 }, ['warn', 'ok', 'ok']],
    ['with a member of its own disk', { probe: { memberIsMount: true } }, ['ok', 'fail', 'skipped']],
    ['that is full', { probe: { problem: 'ENOSPC' } }, ['ok', 'fail', 'skipped']],
    ['that the agent cannot read', { problem: 'EACCES' }, ['fail', 'ok', 'ok']],
    ['that is missing while etcd is running', { problem: 'ENOENT' }, ['fail', 'ok', 'ok']],
  ])('%s', (_, facts, expected) => {
    expect(statusOf(facts)).toEqual(expected);
  });

  test('that is missing while etcd is stopped causes only a warning', () => {
    expect(statusOf({ problem: 'ENOENT' }, false)[0]).toBe('warn');
  });

  test('uses the longest and newest mount point', () => {
    const table = [
      '1 0 8:1 / / rw - ext4 /dev/sda1 rw',
      '2 1 8:2 / /var/lib\\040x rw,noatime - xfs /dev/sdb rw',
      '3 1 8:3 / /var rw - btrfs /dev/sdc rw',
      '4 1 8:4 / /var ro - ext4 /dev/sdd rw',
    ].join('\n');
    expect(mountOf(table, '/var/lib/etcd')).toEqual({
      type: 'ext4',
      mountPoint: '/var',
      source: '/dev/sdd',
      readOnly: true,
    });
    expect(mountOf(table, '/var/lib x/etcd')?.type).toBe('xfs');
    expect(mountOf(table, '/variable')?.type).toBe('ext4');
  });
});

describe('peers', () => {
  const link = { peer: 'h2', since: NOW - 60_000 } as const;

  test.each([
    ['is connected', { ...link, state: 'connected', release: '1.0.0' }, 'ok'],
    ['is of another release', { ...link, state: 'connected', release: '2.0.0' }, 'warn'],
    ['does not answer', { ...link, state: 'connecting', lastError: 'ECONNREFUSED' }, 'fail'],
    ['refuses', { ...link, state: 'refused', lastError: 'unknown CA' }, 'fail'],
  ] as const)('one that %s', (_, state, status) => {
    expect(checkPeers([state], '1.0.0', NOW)).toMatchObject([{ id: 'mesh.peer', subject: 'h2', status }]);
  });

  test('can be absent', () => {
    expect(checkPeers([], '1.0.0', NOW)).toMatchObject([{ status: 'skipped' }]);
  });
});

describe('snapshots', () => {
  const newest = { ...sampleManifest(), takenAt: new Date(NOW - 3_600_000).toISOString() };
  const statusWith = (changes: Partial<Parameters<typeof checkFreshness>[0]>) =>
    checkFreshness({
      snapshots: [newest],
      staleAfterMs: 7_200_000,
      memberRevision: newest.revision + 1,
      nowMs: NOW,
      ...changes,
    }).status;

  test('are fresh, stale, or missing', () => {
    expect(statusWith({})).toBe('ok');
    expect(statusWith({ staleAfterMs: 3_599_999 })).toBe('fail');
    expect(statusWith({ staleAfterMs: undefined })).toBe('ok');
    expect(statusWith({ snapshots: [] })).toBe('fail');
    expect(statusWith({ snapshots: [], staleAfterMs: undefined })).toBe('warn');
    expect(statusWith({ snapshots: [{ ...newest, grade: 'raw' }] })).toBe('fail');
  });

  test('of its peers protect a new host, while they are fresh', () => {
    expect(statusWith({ snapshots: [], elsewhere: [newest] })).toBe('ok');
    expect(statusWith({ snapshots: [], elsewhere: [newest], staleAfterMs: 3_599_999 })).toBe('fail');
    expect(statusWith({ snapshots: [], elsewhere: [newest], staleAfterMs: undefined })).toBe('warn');
    expect(statusWith({ snapshots: [{ ...newest, grade: 'failed' }], elsewhere: [newest] })).toBe('fail');
  });

  test('have an unknown age if they are copied, imported or dated in the future', () => {
    const ahead = { ...newest, takenAt: '2028-01-01T00:00:00.000Z' };
    expect(statusWith({ snapshots: [{ ...newest, kind: 'imported' }] })).toBe('fail');
    expect(statusWith({ snapshots: [{ ...newest, kind: 'copied', grade: 'booted' }] })).toBe('fail');
    expect(statusWith({ snapshots: [ahead, newest] })).toBe('fail');
    expect(statusWith({ snapshots: [newest, ahead] })).toBe('warn');
    expect(statusWith({ snapshots: [newest, ahead], staleAfterMs: 1 })).toBe('fail');
  });

  test('are not stale if no key was written since', () => {
    expect(statusWith({ staleAfterMs: 1, memberRevision: newest.revision })).toBe('ok');
  });

  test('have a schedule, no schedule, or one that never runs', () => {
    const cron = { cron: '0 0 30 2 *', timeZone: 'UTC' };
    expect(checkSchedule(undefined, undefined).status).toBe('warn');
    expect(checkSchedule(cron, 'impossible').status).toBe('fail');
    expect(checkSchedule(cron, undefined).status).toBe('ok');
  });
});

describe('the agent', () => {
  test('warns about a readable state directory, and fails if the agent cannot use it', () => {
    const state = { path: '/s', mode: 0o700, owner: 'etcd:etcd' };
    expect(checkState(state, 'agent', 'etcd').status).toBe('ok');
    expect(checkState({ ...state, mode: 0o750 }, 'agent', 'etcd').status).toBe('warn');
    expect(checkState({ ...state, problem: 'EACCES' }, 'agent', 'etcd').status).toBe('fail');
    expect(checkState({ ...state, problem: 'EACCES' }, 'command', 'alice').status).toBe('skipped');
    expect(checkState({ path: '/s', missing: true }, 'agent', 'etcd').status).toBe('fail');
  });

  test('requires that the socket group exists and includes the agent', () => {
    const group = { name: 'ops', id: 7, isOurs: true, by: 'agent' } as const;
    expect(checkSocketGroup(group).status).toBe('ok');
    expect(checkSocketGroup({ ...group, id: undefined }).status).toBe('fail');
    expect(checkSocketGroup({ ...group, isOurs: false }).status).toBe('fail');
    expect(checkSocketGroup({ ...group, name: undefined, id: undefined }).status).toBe('ok');
  });

  test('reports a configuration that changed, that others can write, or that is invalid', () => {
    const file = {
      path: '/c',
      problem: undefined,
      mode: 0o100640,
      changedAtMs: 1,
      readAtMs: 2,
      runsAs: 4711,
    };
    expect(checkConfig(file).status).toBe('ok');
    expect(checkConfig({ ...file, changedAtMs: 3 }).status).toBe('warn');
    expect(checkConfig({ ...file, changedAtMs: 3 }).hint).toContain('`kill -HUP 4711`');
    expect(checkConfig({ ...file, changedAtMs: 3, runsAs: 'lifeboat@a.service' }).hint).toContain(
      '`systemctl reload lifeboat@a.service`',
    );
    expect(checkConfig({ ...file, mode: 0o100664 }).status).toBe('fail');
    expect(checkConfig({ ...file, problem: 'c:1:1 etcd: is missing' }).status).toBe('fail');
  });

  test('reports whether metrics are served, disabled, or blocked by a used port', () => {
    const listener = { enabled: true, listen: { host: '::1', port: 7401 } };
    expect(checkListener(listener, undefined)).toMatchObject({
      status: 'ok',
      found: expect.stringContaining('[::1]:7401') as string,
    });
    expect(checkListener(listener, 'EADDRINUSE').status).toBe('fail');
    expect(checkListener({ ...listener, enabled: false }, undefined).status).toBe('skipped');
  });
});

describe('etcd', () => {
  const STOPPED = {
    state: { state: 'stopped' },
    heldBy: undefined,
    fence: undefined,
    missingPath: undefined,
    hasPeers: true,
    startCommand: 'systemctl start etcd.service',
    logCommand: 'journalctl -u etcd.service -n 50',
  } as const;
  const MISSING = { ...STOPPED, missingPath: '/var/lib/etcd/member' };
  const FENCE = { by: 'op', since: '2026-11-24T00:00:00.000Z' };

  test('a running process passes, a starting one warns, a stopped one fails', () => {
    expect(runningProcess({ state: 'running', pid: 7 }, 'etcd.service').status).toBe('ok');
    expect(stoppedProcess('starting', explainStoppedEtcd(STOPPED)).status).toBe('warn');
    expect(stoppedProcess('stopped', explainStoppedEtcd(MISSING))).toMatchObject({
      status: 'fail',
      found: 'etcd is stopped: /var/lib/etcd/member is missing',
      hint: 'Run `lifeboat member rejoin`. If the cluster has no quorum, run `lifeboat restore plan` instead.',
    });
  });

  test.each([
    ['without a known cause', STOPPED, 'etcd is stopped. Next: systemctl start etcd.service'],
    [
      'after a failure',
      { ...STOPPED, state: { state: 'failed', detail: 'exit status 1\nlog line' } },
      'etcd has failed: exit status 1. Next: journalctl -u etcd.service -n 50',
    ],
    [
      'without its data',
      MISSING,
      'etcd is stopped: /var/lib/etcd/member is missing. Next: `lifeboat member rejoin` (without quorum: `lifeboat restore plan`)',
    ],
    [
      'without its data and without peers',
      { ...MISSING, hasPeers: false },
      'etcd is stopped: /var/lib/etcd/member is missing. Next: lifeboat restore plan',
    ],
    [
      'without its data, beside an agent that only makes backups',
      { ...MISSING, restoresByHand: true },
      'etcd is stopped: /var/lib/etcd/member is missing. Next: lifeboat status --all',
    ],
    [
      'by a fence',
      { ...MISSING, fence: FENCE },
      'etcd is stopped: operation op fenced this member. Next: lifeboat member rejoin',
    ],
    [
      'by a hold',
      { ...MISSING, heldBy: 'op2', fence: FENCE },
      'etcd is stopped: operation op2 holds it. Next: lifeboat restore status',
    ],
  ] as const)('explains an etcd that is stopped %s', (_, facts, text) => {
    expect(stoppedEtcdText(explainStoppedEtcd(facts))).toBe(text);
  });

  test.each([
    ['of this host', {}, 'ok'],
    ['of another host', { name: 'm2' }, 'fail'],
    ['without quorum', { quorum: 'no' as const, quorumProblem: 'no leader' }, 'fail'],
    [
      'with an unknown quorum',
      { quorum: 'unknown' as const, quorumProblem: 'authentication failed' },
      'fail',
    ],
    ['with an alarm', { errors: ['memberID:1 alarm:NOSPACE'] }, 'warn'],
    ['that is a learner', { isLearner: true }, 'warn'],
    ['that does not answer', { problem: 'ECONNREFUSED' }, 'fail'],
  ])('a member %s', (_, changes, status) => {
    const member = { version: '3.6.1', name: 'm1', revision: 5, errors: [], ...changes };
    expect(checkMember(member, 'm1', 'http://127.0.0.1:2379').status).toBe(status);
  });

  test('reports whether its open files are visible, hidden, or shared with another process', () => {
    const own = { pid: 7, command: 'etcd', path: '/d', writing: true };
    expect(checkVisibility([own], 7, 'etcd').status).toBe('ok');
    expect(checkVisibility([], 7, 'alice').status).toBe('fail');
    expect(checkVisibility([own, { ...own, pid: 8 }], 7, 'etcd').status).toBe('warn');
    expect(checkVisibility([own, { ...own, pid: 8, writing: false }], 7, 'etcd').status).toBe('ok');
  });

  test('a hold without an active restore is a failure', () => {
    expect(checkHold(undefined, undefined, undefined).status).toBe('ok');
    expect(checkHold('op', 'op', undefined).status).toBe('warn');
    expect(checkHold('op', undefined, undefined).status).toBe('fail');
    expect(checkHold('unknown', undefined, undefined).hint).toContain('`lifeboat restore release`');
  });

  test('reports a fence with the command that ends it, unless a restore holds etcd', () => {
    const fence = { by: 'op', since: '2026-11-24T00:00:00.000Z' };
    expect(checkHold(undefined, undefined, fence)).toMatchObject({
      status: 'fail',
      hint: expect.stringContaining('lifeboat member rejoin') as unknown,
    });
    expect(checkHold('other', 'other', fence).status).toBe('warn');
  });
});
