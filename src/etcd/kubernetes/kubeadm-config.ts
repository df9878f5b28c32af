import type { PageFile } from '../bbolt/page-file.ts';
import { findLastChange } from '../mvcc/changes/find-last-change.ts';
import { findPrefixes } from './find-prefixes.ts';
import { configMapEntry, isEncrypted } from './stored-object.ts';
import { valueOfChange } from './visit-changes.ts';

/** The ConfigMaps in kube-system, and the entry with the document. `kubeadm init --config` needs the first. */
const DOCUMENTS = [
  ['kubeadm-config', 'ClusterConfiguration'],
  ['kubelet-config', 'kubelet'],
] as const;

export type KubeadmConfig =
  { readonly state: 'read'; readonly text: string } | { readonly state: 'absent' | 'encrypted' };

/**
 * Reads the configuration of kubeadm from a database. No node has it as a file.
 *
 * @throws {AgentError} The errors of `findLastChange`.
 */
export async function readKubeadmConfig(file: PageFile, signal: AbortSignal): Promise<KubeadmConfig> {
  const [prefix] = await findPrefixes(file, Infinity, signal);
  if (prefix === undefined) return { state: 'absent' };
  const documents: (string | undefined)[] = [];
  for (const [name, entry] of DOCUMENTS) {
    const key = Buffer.from(`${prefix}configmaps/kube-system/${name}`, 'latin1');
    const change = await findLastChange(file, { key }, signal);
    const value = change === undefined || change.isTombstone ? undefined : valueOfChange(change);
    if (value !== undefined && isEncrypted(value)) return { state: 'encrypted' };
    documents.push(value && configMapEntry(value, entry));
  }
  if (documents[0] === undefined) return { state: 'absent' };
  const texts = documents.flatMap((text) => (text === undefined ? [] : `${text.trimEnd()}\n`));
  return { state: 'read', text: texts.join('---\n') };
}
