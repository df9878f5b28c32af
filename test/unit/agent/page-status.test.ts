import { expect, test } from 'vitest';
import { pageStatus } from '../../../src/agent/monitoring/cluster-watch.ts';
import type { ClusterStatus } from '../../../src/formats/status/cluster-status.ts';

const failure = {
  code: 'GATE_TIMEOUT',
  message: 'h2: etcd logs: read-only range request "key:\\"/secret\\""',
};

const STUCK: ClusterStatus = {
  at: '2026-12-23T03:00:00Z',
  headline: 'Restore 20261223T031612Z-4f1c2a is stuck.',
  offsite: 'If all disks failed now, all data would be lost: no off-site copy is known.',
  quorum: 'no',
  hosts: [],
  silent: [],
  timeline: [],
  proposals: [
    { action: 'decide', hosts: [], what: `it needs a decision: ${failure.message}`, loss: 'nothing' },
  ],
  operation: {
    operation: '20261223T031612Z-4f1c2a',
    role: 'coordinator',
    phase: 'stuck',
    startedAt: '2026-12-23T03:00:00Z',
    failure,
    hosts: [{ agent: 'h2', phase: 'started', reachable: true, failure }],
    gate: [failure.message],
    hooks: [{ hook: 'onFailure', state: 'failed', reason: failure.message }],
    next: ['lifeboat restore resume 20261223T031612Z-4f1c2a'],
  },
};

test('the page gets the code of a failure, and no message that can contain a key', () => {
  const text = JSON.stringify(pageStatus(STUCK));
  expect(text).toContain('GATE_TIMEOUT');
  expect(text).toContain('lifeboat restore resume');
  expect(text).not.toContain('secret');
});
