import type { EtcdClient } from '../../../etcd/client/client.ts';
import { canSign } from '../../../mesh/agent-signature.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';
import type { Withheld } from './log-upload-state.ts';

export interface UploadingMember {
  readonly etcd: Pick<EtcdClient, 'status' | 'clusterVersion'>;
  /** Whether this host lost its data, and its etcd then founded a cluster of its own. */
  readonly isStray: (signal: AbortSignal) => Promise<boolean>;
}

const PASSWORDS: Withheld = {
  reason: 'passwords',
  message: 'the log of etcd 3.4 contains passwords, and `snapshots.offsite.encryptTo` is `none`',
};

/** Returns why this host may not upload, as far as that needs no request. */
export function findStoreWithheld({
  isReader,
  findings,
  location,
  identity,
}: OffsiteContext): Withheld | undefined {
  if (isReader === true || findings.current?.isReadOnly === true)
    return { reason: 'read-only', message: `this host only reads ${location}` };
  if (canSign(identity)) return undefined;
  const message =
    'this host has neither `mesh.tls` nor `mesh.secretFile`, and a restore uses only a signed log';
  return { reason: 'unsigned', message };
}

/**
 * Returns why the log of the member must stay on the host. If a version is unknown, `collectBlocks` still leaves out
 * each password.
 *
 * @param known - The last version of the member, and the last result. They count while the member does not answer.
 */
export async function findMemberWithheld(
  { recipients, etcd, isStray }: Pick<OffsiteContext, 'recipients'> & UploadingMember,
  known: { readonly etcdVersion: string | undefined; readonly withheld: Withheld | undefined },
  signal: AbortSignal,
): Promise<Withheld | undefined> {
  if (await isStray(signal))
    return { reason: 'stray', message: 'the member of this host has lost its data, and runs alone' };
  if (recipients.length > 0) return undefined;
  if (known.etcdVersion?.startsWith('3.4.') === true) return PASSWORDS;
  const version = await etcd.clusterVersion(signal).catch(() => undefined);
  return (version?.startsWith('3.4.') ?? known.withheld === PASSWORDS) ? PASSWORDS : undefined;
}
