import { basename } from 'node:path';
import { shellWord } from '../../../base/text/shell-word.ts';
import { formatBytes } from '../../../base/text/units.ts';
import type { SetAside } from '../../../etcd/data-directory/list-set-aside.ts';
import { commandText } from '../../../formats/status/next-command.ts';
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

/** `kubeadm upgrade` writes a manifest that founds a cluster, so no flag of etcd can prevent that. */
export function checkFounding(dropIn: string, isInstalled: boolean): Check {
  const id = 'pod.founding';
  if (isInstalled) return ok(id, 'without its data, this node is fenced before the kubelet starts');
  return warn(
    id,
    `${dropIn} is missing. If this node boots without its data, it can serve an empty cluster until the agent stops that`,
    'Run `lifeboat init` on this node. That restarts neither the kubelet nor a pod.',
  );
}

interface UpgradeCopies {
  readonly setAside: readonly SetAside[];
  /** Where kubeadm copies the data directory to. */
  readonly backupDir: string;
  readonly freeBytes: number;
  /** The set-aside data in the copies of earlier upgrades. */
  readonly copied: readonly SetAside[];
}

/** Set-aside data is normal after a restore. It is a warning only if it would fill the disk. */
export function checkUpgradeCopies({ setAside, backupDir, freeBytes, copied }: UpgradeCopies): Check {
  const id = 'pod.upgrade';
  const bytesOf = (all: readonly SetAside[]): number =>
    all.reduce((sum, { sizeBytes }) => sum + sizeBytes, 0);
  if (setAside.length > 0) {
    const found = `\`kubeadm upgrade\` would also copy ${formatBytes(bytesOf(setAside))} of set-aside data to ${backupDir}`;
    const commands = [
      ...new Set(setAside.map(({ operation: arg }) => `\`${commandText({ name: 'restore clean', arg })}\``)),
    ];
    const hint = `If you no longer need that data, run ${commands.join(' and ')} before an upgrade.`;
    return bytesOf(setAside) < freeBytes
      ? { ...ok(id, found), hint }
      : warn(id, `${found}, which has ${formatBytes(freeBytes)} free`, hint);
  }
  if (copied.length === 0) return ok(id, '`kubeadm upgrade` would copy no set-aside data');
  return {
    ...ok(
      id,
      `\`kubeadm upgrade\` has left ${formatBytes(bytesOf(copied))} of set-aside data in ${backupDir}`,
    ),
    hint: `To remove it, run \`rm -r ${copied.map(({ path }) => shellWord(path)).join(' ')}\`.`,
  };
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
