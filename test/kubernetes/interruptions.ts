import { expect } from 'vitest';
import type { OperationView } from '../../src/formats/recovery/operation-view.ts';
import type { Host } from '../hosts/host.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { KUBEADM_CONFIG } from './kubernetes-lab.ts';
import {
  configMapsOn,
  controlPlaneOn,
  EVENTUALLY,
  expectControlPlanes,
  kubectl,
  saveSnapshot,
} from './on-nodes.ts';

const DROP_IN = '/run/systemd/system/lifeboat.service.d/crash.conf';

/** An agent gets a signal at a crash point. */
interface Halt {
  /** The index of its node. */
  readonly node: 0 | 1 | 2;
  readonly point: string;
  /** What happens before the agent continues, or starts again. */
  readonly meanwhile?: (node: Host, site: KubeadmSite) => Promise<void>;
}

/** What happens in a restore that the first node coordinates, in this order. */
export interface Interruption {
  readonly pause?: Halt;
  readonly kill?: Halt;
  readonly atLast?: (site: KubeadmSite) => Promise<void>;
  /** Absent for a kill before the decision, after which the restore can finish or abort. */
  readonly end?: 'finished' | 'aborted' | 'rolled-back';
}

/** Takes the working cluster back to a snapshot, and expects that all nodes have either the old data or the new. */
export async function expectAllOldOrAllNew(site: KubeadmSite, interruption: Interruption): Promise<void> {
  const { pause, kill, atLast } = interruption;
  const { nodes, operator } = site;
  const [first] = nodes;
  const { id, older, newer } = await saveBetweenTwoObjects(site);
  if (pause !== undefined) await arm(nodes[pause.node], pause.point, 'SIGSTOP');
  if (kill !== undefined) await arm(nodes[kill.node], kill.point, 'SIGKILL');
  const known = new Set((await operationsOn(first)).map(({ operation }) => operation));

  // The command fails if its own agent dies, and also if the restore aborts.
  const typing = operator.try(first, `lifeboat restore run --snapshot ${id} --discard-current`);
  if (pause !== undefined) await continueAfterPause(pause, site);
  if (kill !== undefined) await restartAfterKill(kill, site);
  await atLast?.(site);

  const ends = async (): Promise<string> => {
    const views = (await Promise.all(nodes.map(operationsOn))).flat();
    const current = views.filter(({ operation }) => !known.has(operation));
    return [
      ...new Set(current.map(({ phase, endedAt }) => (endedAt === undefined ? `still ${phase}` : phase))),
    ].join();
  };
  await expect.poll(ends, EVENTUALLY).toMatch(/^(finished|aborted|rolled-back)$/);
  await typing;
  for (const node of nodes) await node.shell(`rm -f ${DROP_IN}; systemctl daemon-reload`);
  const end = await ends();
  site.transcript.push(`The restore ended on all nodes: ${end}.`);
  expect(interruption.end === undefined ? ['finished', 'aborted'] : [interruption.end]).toContain(end);
  await expectControlPlanes(nodes);
  for (const node of nodes) {
    const names = (await configMapsOn(node)).filter((name) => name === older || name === newer);
    expect(names, `on ${node.name}`).toEqual(end === 'finished' ? [older] : [older, newer]);
  }
}

async function continueAfterPause({ node: index, meanwhile }: Halt, site: KubeadmSite): Promise<void> {
  const node = site.nodes[index];
  const pid = await node.unit('lifeboat', 'MainPID');
  await expect.poll(() => node.run('ps', '-o', 'state=', pid), EVENTUALLY).toBe('T');
  await meanwhile?.(node, site);
  await node.shell(`kill -CONT ${pid}`);
}

async function restartAfterKill({ node: index, meanwhile }: Halt, site: KubeadmSite): Promise<void> {
  const node = site.nodes[index];
  await expect.poll(() => node.unit('lifeboat', 'Result'), EVENTUALLY).toBe('signal');
  await meanwhile?.(node, site);
  await node.run('systemctl', 'start', '--no-block', 'lifeboat');
}

/** Creates a ConfigMap, takes a snapshot, and creates another. */
export async function saveBetweenTwoObjects({
  nodes: [first],
}: KubeadmSite): Promise<{ id: string; older: string; newer: string }> {
  const [older, newer] = [`mark-${Date.now()}-1`, `mark-${Date.now()}-2`];
  await kubectl(first, 'create', 'configmap', older);
  const id = await saveSnapshot(first);
  await kubectl(first, 'create', 'configmap', newer);
  return { id, older, newer };
}

export async function operationsOn(node: Host): Promise<OperationView[]> {
  return (await node.ask('restore.status', {})).operations;
}

/** Only the next process of the agent gets the signal, and systemd does not restart it. */
async function arm(victim: Host, point: string, signal: string): Promise<void> {
  const variables = `"LIFEBOAT_CRASH_AT=${point}" LIFEBOAT_CRASH_SIGNAL=${signal}`;
  await victim.write(DROP_IN, `[Service]\nEnvironment=${variables}\nRestart=no\n`);
  await victim.shell('systemctl daemon-reload; systemctl restart lifeboat');
  await victim.write(DROP_IN, '[Service]\nRestart=no\n');
  await victim.run('systemctl', 'daemon-reload');
  const peers = async (): Promise<string[]> =>
    (await victim.ask('status', {})).peers.map(({ state }) => state);
  await expect.poll(peers, EVENTUALLY).toEqual(['connected', 'connected']);
}

/** The hold alone must keep everything stopped: the agent stays away. */
export async function rebootUnderHold(victim: Host, { operator }: KubeadmSite): Promise<void> {
  await victim.run('systemctl', 'disable', 'lifeboat');
  // A shutdown would wait 90 s for the pause containers of the lab, which ignore SIGTERM.
  await victim.powerCut();
  await victim.boot();
  // The kubelet has read the manifests by then.
  await expect
    .poll(() => victim.run('journalctl', '--boot', '--unit=kubelet'), EVENTUALLY)
    .toContain('Starting kubelet main sync loop');
  const kubeadm = await operator.try(victim, `kubeadm init phase etcd local --config ${KUBEADM_CONFIG}`);
  expect(kubeadm.stdout).toMatch(/etcd\.yaml.*is a directory/);
  expect(await controlPlaneOn(victim)).toEqual([]);
  await victim.run('systemctl', 'enable', 'lifeboat');
}

export async function stopKubelet(victim: Host): Promise<void> {
  await victim.run('systemctl', 'stop', 'kubelet');
}

/** The agent of the last node must stop everything without its kubelet. Only the kubelet can start it again. */
export async function startKubeletAfterTheEnd({ nodes: [, , victim] }: KubeadmSite): Promise<void> {
  await expect.poll(() => controlPlaneOn(victim), EVENTUALLY).toEqual([]);
  const open = async (): Promise<string[]> =>
    (await operationsOn(victim)).filter(({ endedAt }) => endedAt === undefined).map(({ phase }) => phase);
  await expect.poll(open, EVENTUALLY).toEqual([]);
  await victim.run('systemctl', 'start', 'kubelet');
}

export async function abortRestore(_victim: Host, { operator, nodes: [first] }: KubeadmSite): Promise<void> {
  await operator.type(first, 'lifeboat restore abort');
}
