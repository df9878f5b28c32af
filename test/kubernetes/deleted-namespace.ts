import { expect } from 'vitest';
import type { Host } from '../hosts/host.ts';
import type { KubeadmSite } from './kubeadm-site.ts';
import { create, deployment, EVENTUALLY, kubectl } from './on-nodes.ts';
import { documentedCommands } from '../hosts/documented-commands.ts';

const HEADING = 'A deleted namespace';
const ADDRESS = '10.96.0.80';
const KINDS = 'deployments,replicasets,services,secrets,persistentvolumeclaims,widgets';
const VOLUME = { accessModes: ['ReadWriteOnce'] };
const SIZE = { storage: '1Gi' };

export interface RestoredShop {
  /** Kind, name and UID of each object before the deletion. */
  readonly objects: readonly string[];
  /** By `performance.now()`. */
  readonly restoredAtMs: number;
}

/** Deletes the namespace `shop`, and brings it back, at first with its service address in other hands. */
export async function restoreDeletedShop(site: KubeadmSite): Promise<RestoredShop> {
  const [, node] = site.nodes;
  await openShop(node);
  const objects = await objectsOfShop(node);
  expect(objects).toHaveLength(KINDS.split(',').length);
  await kubectl(node, 'delete', 'namespace', 'shop');

  await kubectl(node, 'create', 'service', 'clusterip', 'newcomer', `--clusterip=${ADDRESS}`, '--tcp=80');
  const [[save = '', restore = ''] = []] = await documentedCommands('kubernetes.md', HEADING);
  await site.operator.type(node, save);
  const refusal = await site.operator.try(node, restore);
  expect(refusal.exitCode).toBe(3);
  for (const name of ['newcomer', 'web', ADDRESS]) expect(refusal.stdout).toContain(name);
  expect(await objectsOfShop(node)).toEqual([]);
  await kubectl(node, 'delete', 'service', 'newcomer');

  await site.operator.type(node, restore);
  return { objects, restoredAtMs: performance.now() };
}

export async function expectShopWorks(node: Host, objects: readonly string[]): Promise<void> {
  expect(await objectsOfShop(node)).toEqual(objects);
  const read = (name: string, field: string): Promise<string> =>
    kubectl(node, '--namespace=shop', 'get', name, `--output=jsonpath={${field}}`);
  expect(atob(await read('secret/login', '.data.word'))).toBe('sesame');
  expect(await read('service/web', '.spec.clusterIP')).toBe(ADDRESS);
  expect(await read('widget/gear', '.teeth')).toBe('12');
  await expect.poll(() => read('pods', '.items[*].status.phase'), EVENTUALLY).toBe('Running');
  await expect.poll(() => read('pv/disk', '.status.phase'), EVENTUALLY).toBe('Bound');
  expect(await read('pvc/data', '.status.phase')).toBe('Bound');
}

async function objectsOfShop(node: Host): Promise<string[]> {
  const columns = '--output=custom-columns=:.kind,:.metadata.name,:.metadata.uid';
  const table = await kubectl(node, '--namespace=shop', 'get', KINDS, '--no-headers', columns);
  return table.split('\n').filter((line) => line !== '');
}

async function openShop(node: Host): Promise<void> {
  const schema = { openAPIV3Schema: { type: 'object', properties: { teeth: { type: 'integer' } } } };
  await create(node, {
    apiVersion: 'apiextensions.k8s.io/v1',
    kind: 'CustomResourceDefinition',
    metadata: { name: 'widgets.example.org' },
    spec: {
      group: 'example.org',
      scope: 'Namespaced',
      names: { plural: 'widgets', kind: 'Widget' },
      versions: [{ name: 'v1', served: true, storage: true, schema }],
    },
  });
  await kubectl(node, 'wait', '--for=condition=Established', 'crd/widgets.example.org', '--timeout=2m');
  const of = (kind: string, name: string): object => ({
    apiVersion: 'v1',
    kind,
    metadata: { name, namespace: 'shop' },
  });
  await create(
    node,
    of('Namespace', 'shop'),
    {
      ...of('PersistentVolume', 'disk'),
      spec: { ...VOLUME, capacity: SIZE, hostPath: { path: '/srv/disk' } },
    },
    deployment('web', 1, 'shop'),
    {
      ...of('Service', 'web'),
      spec: { clusterIP: ADDRESS, selector: { app: 'web' }, ports: [{ port: 80 }] },
    },
    { ...of('Secret', 'login'), stringData: { word: 'sesame' } },
    { ...of('Widget', 'gear'), apiVersion: 'example.org/v1', teeth: 12 },
    { ...of('PersistentVolumeClaim', 'data'), spec: { ...VOLUME, resources: { requests: SIZE } } },
  );
  const inShop = ['--namespace=shop', '--timeout=4m'];
  await kubectl(node, ...inShop, 'rollout', 'status', 'deployment/web');
  await kubectl(node, ...inShop, 'wait', '--for=jsonpath={.status.phase}=Bound', 'pvc/data');
}
