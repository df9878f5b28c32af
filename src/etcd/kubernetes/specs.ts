import type { StoredObject } from './stored-object.ts';

// The numbers are from k8s.io/api, core/v1/generated.proto.
const SERVICE = {
  ports: ['ports', 1],
  selector: ['selector', 2],
  clusterIp: ['clusterIP', 3],
  healthCheckNodePort: ['healthCheckNodePort', 12],
  clusterIps: ['clusterIPs', 18],
} as const;
const NODE_PORT = ['nodePort', 5] as const;
const VOLUME_NAME = ['volumeName', 3] as const;
const VOLUME = { claimRef: ['claimRef', 4], reclaimPolicy: ['persistentVolumeReclaimPolicy', 5] } as const;
const REFERENCE = { namespace: ['namespace', 2], name: ['name', 3], uid: ['uid', 4] } as const;

/**
 * Returns what only one Service of a cluster can have, such as `address 10.96.0.7` and
 * `node port 30080`. Kubernetes gives out a node port for all protocols at once.
 */
export function allocationsOf(service: StoredObject): string[] {
  const spec = service.spec();
  if (spec === undefined) return [];
  const addresses = [spec.text(SERVICE.clusterIp), ...spec.texts(SERVICE.clusterIps)];
  const ports = [
    ...spec.children(SERVICE.ports).map((port) => port.integer(NODE_PORT)),
    spec.integer(SERVICE.healthCheckNodePort),
  ];
  return [
    ...new Set([
      ...addresses.filter((ip) => ip !== '' && ip !== 'None').map((ip) => `address ${ip}`),
      ...ports.filter((port) => port !== 0).map((port) => `node port ${port}`),
    ]),
  ];
}

/** Kubernetes makes endpoints only for a Service with a selector. */
export function hasSelector(service: StoredObject): boolean {
  return service.spec()?.has(SERVICE.selector) === true;
}

/** Empty for a claim that is not bound. */
export function volumeNameOf(claim: StoredObject): string {
  return claim.spec()?.text(VOLUME_NAME) ?? '';
}

export interface VolumeBinding {
  /** `name` has the form `namespace/name`. */
  readonly claim: { readonly name: string; readonly uid: string } | undefined;
  /** The volume keeps its data after its claim is deleted. */
  readonly isRetained: boolean;
}

export function bindingOf(volume: StoredObject): VolumeBinding {
  const spec = volume.spec();
  const claim = spec?.child(VOLUME.claimRef);
  return {
    claim: claim && {
      name: `${claim.text(REFERENCE.namespace)}/${claim.text(REFERENCE.name)}`,
      uid: claim.text(REFERENCE.uid),
    },
    isRetained: spec?.text(VOLUME.reclaimPolicy) === 'Retain',
  };
}
