import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'vitest';
import { isPointSnapshot } from '../../src/formats/snapshot/point-snapshot.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { expectNewDeploymentRuns, saveSnapshot } from './on-nodes.ts';
import { Workload } from './workload.ts';

/** Leases, controllers and a client write. Each node is then asked for times of that span. */
export async function expectPointsUnderTraffic({ nodes, transcript }: KubeadmSite): Promise<void> {
  for (const node of nodes) await saveSnapshot(node);
  const startedMs = Date.now();
  await using workload = new Workload(nodes[0]);
  await workload.start();
  await Promise.all([expectNewDeploymentRuns(nodes, 'traffic'), sleep(45_000)]);
  await workload.stopWriting();

  for (const [index, node] of nodes.entries()) {
    const { snapshots } = await node.ask('snapshot.list', {});
    const later = snapshots.filter((each) => Date.parse(each.takenAt) > startedMs && !isPointSnapshot(each));
    // A schedule can run once.
    expect(later.filter(({ agent }) => agent === node.name).length).toBeLessThanOrEqual(1);
    transcript.push(
      `${node.name}: ${later.length} new snapshots during ${workload.acknowledged.size} writes`,
    );
    for (const seconds of [5, 25]) {
      const at = new Date(startedMs + (seconds + 7 * index) * 1000).toISOString();
      transcript.push(await node.run('lifeboat', 'snapshot', 'fetch', '--at', at));
    }
  }
}
