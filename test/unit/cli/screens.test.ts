import { expect, test } from 'vitest';
import { clusterStatusText } from '../../../src/cli/host/cluster-status.ts';
import { operationText } from '../../../src/cli/restore/operation-text.ts';
import type { ShownPlan } from '../../../src/cli/restore/plan-loss.ts';
import { planSummary } from '../../../src/cli/restore/plan-summary.ts';
import { planNextStep } from '../../../src/cli/restore/plan-text.ts';
import { plain } from '../../../src/cli/terminal/colour.ts';
import type { HostFacts } from '../../../src/formats/recovery/host-facts.ts';
import type { HostSummary } from '../../../src/formats/status/cluster-status.ts';
import { commandTexts } from '../../../src/formats/status/next-command.ts';
import { commandsAfterFinish } from '../../../src/health/advice/commands/commands-after-restore.ts';
import { summarizeCluster } from '../../../src/health/advice/summarize-cluster.ts';
import { finishedView, OPERATION, PLAN_HASH, samplePlan, sampleUndo } from '../../support/control-samples.ts';
import { CLUSTER, members, planOf, stopped, wiped } from '../../support/etcd/three-hosts.ts';
import { expectScreen } from '../../support/screens/expect-screen.ts';

const NOW = '2026-11-23T15:00:00.000Z';
const ago = (seconds: number): string => new Date(Date.parse(NOW) - 1000 * seconds).toISOString();
const QUESTION = ['│', '◆  To continue, type the plan hash, 3f2a91c4:', '│  _', '└'];

function lostQuorumPlan(): ShownPlan {
  const { decided, measured } = planOf([serving(1, false), wiped(2), wiped(3)]);
  return {
    version: 1,
    hash: PLAN_HASH,
    decided: {
      ...decided,
      snapshot: { ...decided.snapshot, keyCount: 98 },
      testRestore: { action: 'run', agent: 'h1' },
    },
    measured: { ...measured, warnings: [], at: NOW, completeUntil: ago(47) },
    point: { by: 'now', revision: 100, madeFrom: '', member: 'h1', warnings: [] },
  };
}

function serving(number: number, hasQuorum = true): HostFacts {
  const host = stopped(number, 100);
  const member = { clusterId: CLUSTER, memberId: host.memberId ?? '', revision: 100, version: '3.6.16' };
  const etcd = { ...member, hasQuorum, members };
  return { ...host, found: 'running', etcdVersion: '3.6.16', usesTokens: true, followsLog: true, etcd };
}

function summaryOf({ agent, etcd }: HostFacts, storeUpdate?: 'running'): HostSummary {
  const { hasQuorum, memberId = '' } = etcd ?? {};
  const atRisk =
    hasQuorum === true
      ? ({ what: 'writes', seconds: 7, limitSeconds: 90 } as const)
      : ({ what: 'unknown' } as const);
  const member = { memberId, hasQuorum, revision: 100, sizeBytes: 1, quotaBytes: 2 ** 31, alarms: [] };
  return {
    agent,
    member: hasQuorum === true ? (agent === 'h1' ? 'leader' : 'follower') : 'no quorum',
    revision: 100,
    newestVerifiedAt: ago(70),
    testedAt: ago(200_000),
    offsiteDataAt: ago(700),
    atRisk,
    vitals: { access: { endpoint: '' }, hasOffsiteStore: true, member, atRisk, storeUpdate },
  };
}

function statusScreen(
  hosts: readonly HostFacts[],
  summaries = hosts.map((host) => summaryOf(host)),
): string[] {
  const silent = ['h1', 'h2', 'h3'].slice(hosts.length).map((agent) => ({
    agent,
    message: `not connected to ${agent}: ${agent} at wss://${agent}:7400: the other side does not answer`,
  }));
  const evidence = { hosts, silent, openUrls: [], declaredDead: [] };
  return clusterStatusText(
    summarizeCluster(evidence, summaries, Date.parse(NOW), Date.parse(ago(60))),
    plain,
  );
}

const three = [1, 2, 3].map((number) => serving(number));

test.for<[string, () => string[]]>([
  ['plan-lost-quorum', () => [...planSummary(lostQuorumPlan(), plain), ...QUESTION]],
  [
    'plan-go-back',
    () => {
      const groups = [{ prefix: '/app/', keys: 170, example: '/app/1' }];
      const plan = samplePlan({
        decided: {
          discardCurrent: true,
          testRestore: { action: 'skip', because: 'booted' },
          revisions: { action: 'bump', by: 1e9, to: 1_000_001_234 },
        },
        measured: { quorum: 'alive', lostKeys: { keys: 173, isAtLeast: false, groups } },
      });
      return [...planSummary(plan, plain), ...planNextStep(plan, 'lifeboat')];
    },
  ],
  ['plan-undo', () => [...planSummary(sampleUndo(), plain), ...QUESTION]],
  [
    'result',
    () => {
      const { lostRevisions: _, ...view } = finishedView({
        lossUnknown: 'the data of only 1 of 3 members could be read',
        completeUntil: ago(47),
        next: commandTexts(commandsAfterFinish(samplePlan(), { kind: 'newest' } as never)),
      });
      const proof = { operation: OPERATION, outcome: 'running', message: '' } as never;
      return operationText({ ...view, proof }, Date.parse(NOW), { paint: plain, isVerbose: false });
    },
  ],
  ['status-healthy', () => statusScreen(three)],
  ['status-one-host-off', () => statusScreen(three.slice(0, 2))],
  ['status-two-hosts-off', () => statusScreen([serving(1, false)])],
  [
    'status-after-restore',
    () =>
      statusScreen(
        three,
        three.map((host) => summaryOf(host, 'running')),
      ),
  ],
])('the screen %s fits a terminal, and is as reviewed', async ([name, render]) => {
  await expectScreen(name, render());
});

test('a host that still lists a promoted member as a learner does not change the headline', () => {
  const knownMembers = members.map((member) => ({ ...member, isLearner: member.name === members[2]?.name }));
  const [headline] = statusScreen([serving(1, false), stopped(2, 100), { ...stopped(3, 100), knownMembers }]);
  expect(headline).toBe('The cluster has no quorum: 0 of 3 members serve.');
});

test.each([
  [{ uploader: 'h1' }, false],
  [{}, true],
])('a stored log counts as an off-site copy before an agent has listed its base: %j', (log, hasAlarm) => {
  const summaries = three.map((host) => {
    const { offsiteDataAt: _, ...summary } = summaryOf(host);
    return { ...summary, vitals: summary.vitals && { ...summary.vitals, log } };
  });
  expect(statusScreen(three, summaries).join().includes('No off-site copy is known')).toBe(hasAlarm);
});
