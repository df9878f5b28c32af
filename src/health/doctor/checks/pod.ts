import { basename } from 'node:path';
import { shellWord } from '../../../base/shell-word.ts';
import { fail, ok, skipped, warn, type Check } from './check.ts';

/** The kubelet starts etcd from each such file, so the agent could not keep etcd stopped. */
export function checkOtherManifests(manifest: string, others: readonly string[]): Check {
  const id = 'pod.manifest';
  if (others.length === 0) return ok(id, `only ${manifest} starts etcd`);
  const move = `mv --backup=numbered ${others.map(shellWord).join(' ')} /root/`;
  return fail(
    id,
    `the kubelet also starts etcd from ${others.join(', ')}: it reads every file there whose name does not begin with a dot`,
    `Move it out of that directory: \`${move}\`. The kubelet can then restart etcd, so do this on one node at a time.`,
  );
}

/** @param isExpected - A hold, a fence or a running operation keeps the pods stopped. */
export function checkParked(parked: readonly string[], isExpected: boolean): Check {
  const id = 'pod.parked';
  if (parked.length === 0) return ok(id, 'no manifest is parked');
  const names = parked.map((path) => basename(path)).join(', ');
  if (isExpected) return skipped(id, `${names}: parked until the hold ends`);
  return fail(
    id,
    `${names}: parked without a hold, so the kubelet does not run these pods`,
    'Run `systemctl restart lifeboat.service`. The agent puts the manifests back when it starts.',
  );
}

interface Founding {
  readonly manifest: string;
  /** The cluster that etcd would found without data. `undefined` if it would found none. */
  readonly founded: string | undefined;
  /** The cluster of the present data. `undefined` if there is none. */
  readonly present: string | undefined;
}

/** kubeadm leaves the flags of the first start in the manifest. After a restore, they describe another cluster. */
export function checkFounding({ manifest, founded, present }: Founding): Check {
  const id = 'pod.founding';
  if (founded === undefined) return ok(id, 'without its data, etcd founds no cluster');
  if (present === undefined) return skipped(id, 'the data of etcd has no cluster ID');
  if (BigInt(`0x${founded}`) === BigInt(`0x${present}`))
    return ok(id, 'without its data, etcd founds no cluster with another ID');
  return warn(
    id,
    `if this node loses its data, etcd founds the empty cluster ${founded} beside cluster ${present}, and this node's API server serves it`,
    `Set \`- --initial-cluster-state=existing\` in the command of etcd in ${manifest}. Leave no copy of the file in that directory. The kubelet then restarts etcd, so do this on one node at a time.`,
  );
}

/** @param needed - The files that the control plane names now. */
export function checkNeededFiles(
  needed: readonly { readonly path: string; readonly namedBy: string }[],
  include: readonly string[],
): Check {
  const id = 'pod.files';
  const missing = needed.filter(({ path }) => !include.some((one) => `${path}/`.startsWith(`${one}/`)));
  if (missing.length === 0) return ok(id, 'snapshots.include has each file that the control plane needs');
  return warn(
    id,
    `new nodes would need files that no snapshot has: ${missing.map(({ path, namedBy }) => `${path} (${namedBy})`).join(', ')}`,
    `Add ${missing.map(({ path }) => path).join(', ')} to \`snapshots.include\` in the configuration. Then run \`systemctl reload lifeboat.service\` and \`lifeboat snapshot save\`.`,
  );
}
