import { expect, test } from 'vitest';
import { describeLoss } from '../../../src/cli/restore/plan-loss.ts';
import { planNextStep, planText } from '../../../src/cli/restore/plan-text.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import { samplePlan } from '../../support/control-samples.ts';

function rendered(plan: ReturnType<typeof samplePlan>): string {
  return [...planText(plan, plain), ...planNextStep(plan, 'lifeboat')].join('\n');
}

test('a plan shows the snapshot, the loss, the paths of old data and the next command', () => {
  expect(rendered(samplePlan())).toMatchInlineSnapshot(`
    "Restore plan 3f2a91c4
      operation    20261123T150000Z-a1b2c3
      created      2026-11-23 15:00:00 UTC
      coordinator  h1
      cluster now  lost quorum

    Snapshot
      id         20261123T143000Z-h1-r1234-abc123
      taken      2026-11-23 14:30:00 UTC, 30m 0s ago, by h1
      revision   1,234
      keys       1,200
      size       25.0 MiB
      grade      hashed: the SHA-256 that etcd added matches
      sha256     abababababababababababababababababababababababababababababababab
      cluster    cdf818194e3a8c32
      etcd       unknown
      stored on  h1, h2

    What will be lost
      29 revisions: the writes after 2026-11-23 14:30:00 UTC (revision 1,234)

    Hosts (3)
      AGENT  FOUND    REVISION  ETCD
      h1     running     1,261  3.4.23
      h2     running     1,262  3.4.23
      h3     running     1,263  3.4.23

      h1
        member       m1
        peer URLs    https://10.0.0.1:2380
        restored to  /var/lib/etcd/member
        old data     kept as /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
        space        80.0 MiB needed, 10.0 GiB free
        snapshot     present

      h2
        member       m2
        peer URLs    https://10.0.0.2:2380
        restored to  /var/lib/etcd/member
        old data     kept as /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
        space        80.0 MiB needed, 10.0 GiB free
        snapshot     present

      h3
        member       m3
        peer URLs    https://10.0.0.3:2380
        restored to  /var/lib/etcd/member
        old data     kept as /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
        space        80.0 MiB needed, 10.0 GiB free
        snapshot     will be copied to this host

    The new cluster
      token     lifeboat-5d41402abc4b2a76
      members   3; tolerates 1 failure
      revision  1,234
      replaces  cluster cdf818194e3a8c32

    Nothing has been changed. To run this plan:
      lifeboat restore run --confirm 3f2a91c400000000000000000000000000000000000000000000000000000000"
  `);
});

test('a plan shows all dead hosts, overrides and warnings', () => {
  const { decided, measured } = samplePlan();
  const { keyCount: _notCounted, clusterId: _unknown, ...snapshot } = decided.snapshot;
  const plan = samplePlan({
    decided: {
      hosts: decided.hosts.slice(0, 1).map((host) => ({ ...host, found: 'stopped', walDir: '/wal/etcd' })),
      snapshot: { ...snapshot, grade: 'raw', hasTrailer: false },
      skipHashCheck: true,
      reason: 'the copy is all that is left',
      discardCurrent: true,
      allowForeign: true,
      alarms: { carried: [{ memberId: '8e9e05c52164694d', alarm: 'NOSPACE' }], action: 'disarm' },
      without: [
        { agent: 'h2', urls: ['https://10.0.0.2:2380', 'https://10.0.0.2:2379'] },
        { agent: 'h3', urls: [] },
      ],
    },
    measured: {
      quorum: 'none',
      faultTolerance: 0,
      warnings: ['the snapshot is 30m old'],
      hosts: measured.hosts.slice(0, 1).map(({ revision: _unread, ...host }) => host),
    },
  });
  const { newest: _newest, lostRevisions: _lost, lostAtMost: _most, ...unread } = plan.measured;

  expect(rendered({ ...plan, measured: unread })).toMatchInlineSnapshot(`
    "Restore plan 3f2a91c4
      operation    20261123T150000Z-a1b2c3
      created      2026-11-23 15:00:00 UTC
      coordinator  h1
      cluster now  no member is running

    Snapshot
      id          20261123T143000Z-h1-r1234-abc123
      taken       2026-11-23 14:30:00 UTC, 30m 0s ago, by h1
      revision    1,234
      keys        unknown
      size        25.0 MiB
      grade       raw: the structure is valid; there is no hash to compare
      sha256      abababababababababababababababababababababababababababababababab
      cluster     unknown
      etcd        unknown
      stored on   h1, h2
      hash check  skipped, because: the copy is all that is left

    What will be lost
      the writes after 2026-11-23 14:30:00 UTC (revision 1,234), if there are any, and every write until etcd is stopped. How much is unknown: no member could be read

    Hosts (1)
      AGENT  FOUND    REVISION  ETCD
      h1     stopped   unknown  3.4.23

      h1
        member       m1
        peer URLs    https://10.0.0.1:2380
        restored to  /var/lib/etcd/member, WAL in /wal/etcd
        old data     kept as /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
        old WAL      kept as /wal/etcd/wal.before-20261123T150000Z-a1b2c3
        space        80.0 MiB needed, 10.0 GiB free
        snapshot     present

    The new cluster
      token     lifeboat-5d41402abc4b2a76
      members   1; tolerates no failure
      revision  1,234
      replaces  cluster cdf818194e3a8c32
      without   h2, declared dead by you. The plan is refused if https://10.0.0.2:2380 or https://10.0.0.2:2379 responds
      without   h3, declared dead by you
      alarm     NOSPACE on member 8e9e05c52164694d, in the restored data: will be cleared
      allowed   discard the current data; use a snapshot from another cluster

    Warnings
      ! the snapshot is 30m old

    Nothing has been changed. To run this plan:
      lifeboat restore run --confirm 3f2a91c400000000000000000000000000000000000000000000000000000000"
  `);
});

test('a plan lists other actions, but not for a cluster that needs none', () => {
  const textWith = (action: 'nothing' | 'start'): string =>
    rendered(
      samplePlan({
        measured: { proposals: [{ action, hosts: ['h1'], what: 'what to do', loss: 'nothing' }] },
      }),
    );

  expect(textWith('start')).toContain('Before you restore');
  expect(textWith('nothing')).not.toContain('Before you restore');
});

test('a plan sets nothing aside on a host without data', () => {
  const { decided } = samplePlan();
  const text = rendered(
    samplePlan({ decided: { hosts: decided.hosts.map((host) => ({ ...host, found: 'absent' })) } }),
  );

  expect(text).toContain('none found at /var/lib/etcd/member');
  expect(text).not.toContain('member.before');
});

const AFTER = 'the writes after 2026-11-23 14:30:00 UTC (revision 1,234)';
const AS_NEW = { newest: { agent: 'h1', revision: 1234 }, lossUnknown: 'h3 is off' };

test.each([
  [{ lostRevisions: 0, lostAtMost: 0 }, ['nothing: the snapshot has all writes']],
  [{ lostRevisions: 1, lostAtMost: 1 }, [`1 revision: ${AFTER}`]],
  [{ lostRevisions: 170, lostAtMost: 172 }, [`170 to 172 revisions: ${AFTER}`]],
  [
    { lostRevisions: 5, lossUnknown: 'h3 is off' },
    [`at least 5 revisions: ${AFTER}`, 'more can be lost: h3 is off'],
  ],
  [AS_NEW, [`${AFTER}, if there are any. How much is unknown: h3 is off`]],
  [
    { ...AS_NEW, completeUntil: '2026-11-23T14:59:13.900Z' },
    [
      'nothing written before 2026-11-23 14:59:13 UTC (46 s ago). Later writes are unknown, and can be lost: h3 is off',
    ],
  ],
])('a plan with the loss %j states it', (loss, lines) => {
  const { measured, ...plan } = samplePlan();
  const { lostRevisions: _known, lostAtMost: _most, ...others } = measured;
  expect(describeLoss({ ...plan, measured: { ...others, ...loss } })).toEqual(lines);
});

test('a plan names the host of the test restore, or why there is none', () => {
  const lineFor = (testRestore: NonNullable<ReturnType<typeof samplePlan>['decided']['testRestore']>) =>
    /^ +test restore +(.*)$/m.exec(rendered(samplePlan({ decided: { testRestore } })))?.[1];
  expect(lineFor({ action: 'run', agent: 'h2' })).toBe(
    'h2 starts a temporary etcd on the snapshot before any etcd is stopped',
  );
  expect(lineFor({ action: 'skip', because: 'booted' })).toBe('not needed: the snapshot passed one before');
  expect(lineFor({ action: 'skip', because: 'declined' })).toBe('NONE (--no-test-restore)');
  expect(lineFor({ action: 'skip', because: 'impossible' })).toBe('NONE: no host can run it');
});

test.each([
  ['imported', 'unknown: h1 imported a file with the date 2026-11-23 14:30:00 UTC'],
  ['copied', 'unknown: h1 copied the data directory at 2026-11-23 14:30:00 UTC, 30m 0s ago'],
] as const)('the age of the data in a file that was %s is unknown', (kind, taken) => {
  const { snapshot } = samplePlan().decided;
  expect(rendered(samplePlan({ decided: { snapshot: { ...snapshot, kind } } }))).toContain(
    `taken      ${taken}\n`,
  );
});

test.each([
  [
    {
      keys: 185,
      isAtLeast: false,
      groups: [
        { prefix: '/app/', keys: 170, example: '/app/1' },
        { prefix: '/config/', keys: 3, example: '/config/a' },
      ],
    },
    'changes to 170 keys below /app, 3 below /config, 12 elsewhere',
  ],
  [
    { keys: 1, isAtLeast: true, groups: [{ prefix: '', keys: 1, example: 'a' }] },
    'changes to at least 1 key such as a',
  ],
  [{ keys: 0, isAtLeast: true, groups: [] }, 'unknown keys'],
  [{ unknown: 'h3: no data' }, 'unknown keys, because they could not be read: h3: no data'],
])('the plan names the keys that will be lost: %j', (lostKeys, expected) => {
  const plan = samplePlan();
  const measured = { ...plan.measured, lostKeys };
  expect(describeLoss({ ...plan, measured })).toContain(expected);
});

test('a plan from another history does not claim that no data is newer', () => {
  const { measured, ...plan } = samplePlan();
  const { lostRevisions: _known, lostAtMost: _most, ...others } = measured;
  expect(describeLoss({ ...plan, measured: others })[0]).toMatch(
    /^all present data that the snapshot lacks\. How much is unknown/,
  );
});
