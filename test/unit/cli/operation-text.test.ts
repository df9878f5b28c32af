import { expect, test } from 'vitest';
import { statusText } from '../../../src/cli/host/status.ts';
import { operationText } from '../../../src/cli/restore/operation-text.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import { finishedView, OPERATION, sampleStatus, sampleView } from '../../support/control-samples.ts';

const NOW = Date.parse('2026-11-23T15:02:00Z');

test('a finished restore shows its result, the old data and the next commands', () => {
  const view = finishedView({
    next: [`lifeboat restore clean ${OPERATION}`, 'lifeboat status'],
  });

  expect(operationText(view, NOW, { paint: plain, isVerbose: true }).join('\n')).toMatchInlineSnapshot(`
    "20261123T150000Z-a1b2c3  finished  41 s  coordinator h1
      AGENT  PHASE     STEP  BYTES
      h1     finished
      h2     finished
      h3     finished
      snapshot     20261123T143000Z-h1-r1234-abc123
      size         25.0 MiB
      new cluster  7a6b5c4d3e2f1a0b
      revision     1,234
      HashKV       2907411332, equal on all members
      keys         1,200
      lost         29 revisions
      downtime     8.4 s

    Old data, kept until you remove it:
      h1  /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
      h2  /var/lib/etcd/member.before-20261123T150000Z-a1b2c3
      h3  /var/lib/etcd/member.before-20261123T150000Z-a1b2c3

    Next:
      lifeboat restore clean 20261123T150000Z-a1b2c3
      lifeboat status"
  `);
});

test('a stuck restore shows the cause for each host and the next command', () => {
  const view = sampleView({
    phase: 'stuck',
    failure: { code: 'PEER_UNREACHABLE', message: 'h3 has not answered since 15:01:30' },
    gate: ['h3 has not been asked'],
    next: ['lifeboat restore abort'],
  });
  const hosts = view.hosts.map((host) =>
    host.agent === 'h3'
      ? { ...host, reachable: false, failure: { code: 'ETCD_START_FAILED', message: 'exit status 1' } }
      : { ...host, phase: 'started' as const, step: 'start-etcd', bytes: 10, totalBytes: 20 },
  );

  expect(operationText({ ...view, hosts }, NOW, { paint: plain, isVerbose: true }).join('\n'))
    .toMatchInlineSnapshot(`
    "20261123T150000Z-a1b2c3  stuck  1m 0s  coordinator h1
      AGENT  PHASE                    STEP              BYTES
      h1     started                  start-etcd  10 B / 20 B
      h2     started                  start-etcd  10 B / 20 B
      h3     preparing (unreachable)
      h3: ETCD_START_FAILED: exit status 1
      check: h3 has not been asked
      cause     PEER_UNREACHABLE: h3 has not answered since 15:01:30
      snapshot  20261123T143000Z-h1-r1234-abc123
      size      25.0 MiB

    Next:
      lifeboat restore abort"
  `);
});

test('shows the next step for the cause of an aborted restore', () => {
  const textOf = (code: string, phase: 'aborted' | 'stuck') =>
    operationText(sampleView({ phase, failure: { code, message: 'why' } }), NOW, {
      paint: plain,
      isVerbose: true,
    }).join('\n');
  expect(textOf('RESTORE_LOGIN_REJECTED', 'aborted')).toMatch(/hint +A restored cluster has the users/);
  expect(textOf('RESTORE_ABORTED', 'aborted')).not.toContain('hint');
  expect(textOf('RESTORE_LOGIN_REJECTED', 'stuck')).not.toContain('hint');
});

test('status does not call etcd held if nothing blocks its start', () => {
  const fence = { state: 'superseded' as const, operations: ['lost-data'], next: [] };
  const textOf = (whyNotHeld?: string): string =>
    statusText({ ...sampleStatus(), fence: { ...fence, whyNotHeld } }, NOW, plain).join('\n');
  expect(textOf()).toContain('stays stopped');
  expect(textOf('/data does not exist')).toMatch(/NOT HELD: .*\/data does not exist/);
  expect(textOf('/data does not exist')).not.toContain('stays stopped');
});

test('status starts with the state and the quorum of etcd', () => {
  expect(statusText(sampleStatus(), NOW, plain).join('\n')).toMatchInlineSnapshot(`
    "h1  release 0.1.0, process 4711, up 3h 2m, /etc/etcd-lifeboat/config.yaml

    etcd
      process   running (systemd, process 4712)
      quorum    yes
      endpoint  etcd 3.4.23 at https://127.0.0.1:2379
      member    8e9e05c52164694d of cluster cdf818194e3a8c32, the leader
      revision  1,263
      database  25.0 MiB
      data dir  /var/lib/etcd

    snapshots
      stored           12 in /var/lib/etcd-lifeboat/snapshots, 300 MiB
      newest verified  abc123, 32m 0s ago, revision 1,234

    schedule
      when     */30 * * * * (UTC)
      next     2026-11-23 15:30:00 UTC
      last     saved 31m 59s ago
      not run  0 dropped, 1 missed

    peers
      PEER  LINK        SINCE      RELEASE
      h2    connected   3h 1m ago  0.1.0
      h3    connecting  3m 0s ago  -
      h3: connect ECONNREFUSED 10.0.0.3:7400"
  `);
});
