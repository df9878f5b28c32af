import { setTimeout as sleep } from 'node:timers/promises';
import { describe, expect, test } from 'vitest';
import { inBrackets } from '../hosts/why-no-hosts.ts';
import { RUNS_ALL, variant } from '../support/all-cases.ts';
import { whyNoS3Server } from '../support/stores/s3-server.ts';
import { expectShopWorks, restoreDeletedShop } from './deleted-namespace.ts';
import { copyProgramAgain, filesOfFalseEtcd, startFalseEtcd } from './false-etcd.ts';
import {
  abortRestore,
  expectAllOldOrAllNew,
  operationsOn,
  rebootUnderHold,
  saveBetweenTwoObjects,
  startKubeletAfterTheEnd,
  stopKubelet,
  type Interruption,
} from './interruptions.ts';
import { expectGreen, setUp, shareSite, type KubeadmSite } from './kubeadm-site.ts';
import { whyNoKubernetesLab } from './kubernetes-lab.ts';
import {
  recoverFromBucket,
  rejoinFirstNode,
  replaceDisk,
  restoreLostQuorum,
  wipeUnseen,
} from './lost-data.ts';
import { configMapsOn, EVENTUALLY, expectFenced, expectNewDeploymentRuns, MANIFESTS } from './on-nodes.ts';
import { restoreWithPlainScript } from './plain-restore.ts';
import { expectPointsUnderTraffic } from './points.ts';
import { goBack, upgradeNodes, wipeAndBootTwo } from './upgrade.ts';

const reason = whyNoKubernetesLab() ?? (RUNS_ALL ? whyNoS3Server() : undefined);

const BETWEEN_RENAMES = 'after committing/set-aside-member/done';
const WITHOUT_KUBELET = {
  pause: { node: 2, point: 'after stopping/hold/started', meanwhile: stopKubelet },
  atLast: startKubeletAfterTheEnd,
  end: 'rolled-back',
} as const;

const INTERRUPTIONS: Readonly<Record<string, Interruption>> = {
  'a kill in preparing': { kill: { node: 1, point: 'before preparing/stage/done' } },
  'a kill in stopping': { kill: { node: 2, point: 'after stopping/stop/done' } },
  'a kill in confirming': { kill: { node: 1, point: 'before confirming/see-stopped/done' } },
  'a kill in committing': { kill: { node: 2, point: BETWEEN_RENAMES }, end: 'finished' },
  'a kill in verifying': { kill: { node: 0, point: 'after operation/verifying' }, end: 'finished' },
  'a kill in finishing': {
    kill: { node: 1, point: 'after finishing/release-hold/started' },
    end: 'finished',
  },
  'a kill in aborting': {
    pause: { node: 2, point: 'after stopping/hold/done', meanwhile: abortRestore },
    kill: { node: 1, point: 'after aborting/release-hold/started' },
    end: 'aborted',
  },
  'a kill in rolling-back': {
    ...WITHOUT_KUBELET,
    kill: { node: 1, point: 'after rolling-back/withdraw-member/done' },
  },
  'a reboot under the hold': {
    kill: { node: 0, point: BETWEEN_RENAMES, meanwhile: rebootUnderHold },
    end: 'finished',
  },
  'a stopped kubelet': WITHOUT_KUBELET,
};

let site: KubeadmSite;

describe.skipIf(reason !== undefined)(`an operator types docs/kubernetes.md${inBrackets(reason)}`, () => {
  shareSite(
    (hosts) => hosts,
    (opened) => {
      site = opened;
    },
  );

  test('two commands set up each node, change no manifest and restart no etcd, and the doctor finds nothing', async () => {
    const look = `sha256sum ${MANIFESTS}/*; pgrep --full '^etcd --'`;
    const before = await Promise.all(site.nodes.map((node) => node.shell(look)));
    await site.once(setUp);
    expect([...site.operator.typed.values()]).toEqual([2, 2, 2]);
    await expectGreen(site);
    expect(await Promise.all(site.nodes.map((node) => node.shell(look)))).toEqual(before);
  });

  test('one restore brings objects, watches and controllers back after two nodes lost their data', async () => {
    await site.once(setUp);
    await site.once(startFalseEtcd);
    await site.once(restoreLostQuorum);
    await expectGreen(site);
  });

  test('an ordinary pod with the paths of etcd outlasts a restore, and the agent never takes its program', async () => {
    await site.once(setUp);
    await site.once(startFalseEtcd);
    // The real etcd then has the higher process ID, so a search finds the false one first.
    await site.once(restoreLostQuorum);
    expect(await filesOfFalseEtcd(site.nodes[0])).toContain('/var/lib/etcd/member/snap/db');
    expect(await copyProgramAgain(site.nodes[0])).toBe('');
  });

  test('one command brings a deleted namespace back, unless its service address was given away', async () => {
    await site.once(setUp);
    const { objects } = await site.once(restoreDeletedShop);
    await expectShopWorks(site.nodes[1], objects);
  });

  variant(
    'the first node founds no cluster if it loses its data after a restore, and it can rejoin',
    async () => {
      await site.once(setUp);
      await site.once(restoreLostQuorum);
      await rejoinFirstNode(site);
      await expectGreen(site);
    },
  );

  test('static pods fulfil the contract of a supervisor', async () => {
    const script = `
      mkdir -p /root/etcd; cp --remove-destination /proc/$(pgrep --full '^etcd --')/exe /root/etcd/etcd
      cd /srv/lab/checkout
      PATH=/srv/lab:$PATH LIFEBOAT_ETCD_BIN=/root/etcd NO_COLOR=1 node node_modules/vitest/vitest.mjs run \\
        --configLoader runner --config test/kubernetes/on-host/vitest.config.ts static-pod`;
    expect(await site.nodes[2].shell(script)).toMatch(/Tests +\d+ passed/);
  });

  variant('the objects of the namespace are still there a minute later', async () => {
    await site.once(setUp);
    const { objects, restoredAtMs } = await site.once(restoreDeletedShop);
    // The tests before this one use most of the minute, or all.
    await sleep(Math.max(0, restoredAtMs + 60_000 - performance.now()));
    await expectShopWorks(site.nodes[1], objects);
  });

  variant('the traffic of Kubernetes causes no extra base of the log, and no refusal', async () => {
    await site.once(setUp);
    await expectPointsUnderTraffic(site);
  });

  variant('a wiped node ends fenced although the kubelet was first, and it can rejoin', async () => {
    await site.once(setUp);
    const [, , last] = site.nodes;
    expect(await wipeUnseen(site, [last])).toEqual([last.name]);
    expect((await site.operator.try(last, 'lifeboat status --all')).stdout).toContain(
      'lifeboat member rejoin',
    );
    await expectFenced(last);
    await site.story('One node is lost', { hosts: { lost: [last] } }).typeBlock(0);
    await expectGreen(site);
  });

  // Each of these takes one more restore. Their features also have tests without Kubernetes, which the gate runs.
  if (!RUNS_ALL) return;

  test('two wiped nodes end fenced although one has voted, and the plan counts neither as data', async () => {
    await site.once(setUp);
    const [survivor, ...lost] = site.nodes;
    const before = await configMapsOn(survivor);
    expect(await wipeUnseen(site, lost)).toEqual(lost.map(({ name }) => name));
    const plan = await site.operator.type(survivor, 'lifeboat restore plan');
    expect(plan.replaceAll(/\s+/g, ' ')).toContain('the data of only 1 of 3 members');
    await site.operator.type(survivor, 'lifeboat restore run');
    for (const node of site.nodes) expect(await configMapsOn(node)).toEqual(before);
    await expectGreen(site);
  });

  test('the bucket and the kit bring the cluster and its encrypted Secrets back on new nodes', async () => {
    await site.once(setUp);
    // The new cluster then gets the ID that the old one had before this restore.
    await site.once(restoreLostQuorum);
    await recoverFromBucket(site);
    await expectGreen(site);
  });

  test('the agents adopt a cluster that a plain script has restored', async () => {
    await site.once(setUp);
    const [agentsMs, scriptMs] = [await site.once(restoreLostQuorum), await restoreWithPlainScript(site)];
    const [agents, script] = [agentsMs, scriptMs].map((ms) => (ms / 1000).toFixed(1));
    const ratio = (agentsMs / scriptMs).toFixed(2);
    site.transcript.push(
      `To a ready API: etcd-lifeboat ${agents} s, the script ${script} s, ratio ${ratio}.`,
    );
    // No agent has made this restore, so the earlier history stays a problem until it is given up.
    const status = async (): Promise<string> => (await site.nodes[0].lifeboat('status', '--all')).stdout;
    await expect.poll(status, EVENTUALLY).toContain('lifeboat history accept');
    await site.operator.type(site.nodes[0], 'lifeboat history accept');
    await expectGreen(site);
  });

  test('an undo brings back what a restore discarded', async () => {
    await site.once(setUp);
    const { nodes, operator } = site;
    const [first] = nodes;
    const { id, newer } = await saveBetweenTwoObjects(site);
    await operator.type(first, `lifeboat restore run --snapshot ${id} --discard-current`);
    expect(await configMapsOn(first)).not.toContain(newer);
    const restore = (await operationsOn(first)).find(({ snapshot }) => snapshot?.id === id);
    const known = { OPERATION: restore?.operation ?? '' };
    await site.story('Undo a restore', { page: 'runbook.md', hosts: { any: [first] }, known }).typeBlock(0);
    for (const node of nodes) {
      expect(await configMapsOn(node)).toContain(newer);
      await operator.type(node, 'systemctl restart kubelet');
    }
    await expectNewDeploymentRuns(nodes, 'after-undo');
    await expectGreen(site);
  });

  test.for(Object.entries(INTERRUPTIONS))(
    'a restore ends all-old or all-new after %s',
    async ([, interruption]) => {
      await site.once(setUp);
      await expectAllOldOrAllNew(site, interruption);
    },
  );

  test('after kubeadm upgrade, the doctor finds nothing, and wiped nodes boot fenced', async () => {
    await site.once(setUp);
    await site.once(upgradeNodes);
    await wipeAndBootTwo(site);
    await expectGreen(site);
  });

  test('the pinned snapshot takes the cluster back to the etcd from before the upgrade', async () => {
    await site.once(setUp);
    await goBack(site, await site.once(upgradeNodes));
    await expectGreen(site);
  });

  test('a node with a new disk gets its agent back', async () => {
    await site.once(setUp);
    await replaceDisk(site);
    await expectGreen(site);
  });
});
