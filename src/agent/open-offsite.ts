import { keepCopyNew, type CopyState } from '../backup/offsite/keep-copy-new.ts';
import type { OffsiteContext } from '../backup/offsite/offsite-context.ts';
import { throttleDuringWrites } from '../backup/offsite/throttle-during-writes.ts';
import { RemoteCalls } from '../backup/stores/remote-calls.ts';
import type { RemoteSettings, S3Credentials } from '../backup/stores/remote-settings.ts';
import { AgentError } from '../base/agent-error.ts';
import type { ThreadProgram } from '../base/threads/run-in-thread.ts';
import type { Config } from '../host/config/config-schema.ts';
import { readProxyVariables } from '../host/config/proxy-variables.ts';
import type { AgentParts, Offsite } from './agent-parts.ts';
import { keepPolicyOf } from './settings.ts';
import type { ShutdownStack } from './shutdown-stack.ts';

type Parts = Pick<
  AgentParts,
  'config' | 'catalog' | 'clock' | 'etcd' | 'history' | 'operations' | 'signerList' | 'log'
>;

/** Opens the store of `snapshots.offsite`, and keeps a new copy in it. Returns `undefined` if none is configured. */
export function openOffsite(
  { config, catalog, clock, etcd, history, operations, signerList, log }: Parts,
  { remoteProgram }: { readonly remoteProgram: ThreadProgram },
  opened: ShutdownStack,
): Offsite | undefined {
  const { agent, mesh, snapshots } = config;
  const { offsite } = snapshots;
  if (offsite === undefined) return undefined;
  const settings = settingsOf(offsite);
  const keep = keepPolicyOf(offsite.keep);
  const openStore = (credentials: S3Credentials | undefined): RemoteCalls =>
    new RemoteCalls(
      remoteProgram,
      credentials !== undefined && 's3' in settings ? { s3: { ...settings.s3, credentials } } : settings,
    );
  const context = {
    store: openStore(undefined),
    identity: { self: agent.name, ...mesh, signers: () => signerList.signers },
    lineage: (manifest) => history.relationOf(manifest),
    recipients: offsite.encryptTo,
    ...(offsite.throttle
      ? { openThrottle: (isUrgent) => throttleDuringWrites({ etcd, clock, isUrgent }) }
      : {}),
    catalog,
    clock,
    threadProgram: remoteProgram,
  } satisfies OffsiteContext;
  const state: CopyState = {};
  const hosts = [agent.name, ...mesh.peers.map(({ name }) => name)].sort();
  const schedule = {
    everyMs: offsite.everyMinutes * 60_000,
    place: hosts.indexOf(agent.name),
    isRestoring: () => operations.active !== undefined,
    keep,
  };
  const stopping = new AbortController();
  const ended = keepCopyNew({ ...context, log }, schedule, { state, signal: stopping.signal });
  opened.onClose('off-site copies', async () => {
    stopping.abort();
    await ended;
  });
  return { context, keep, openStore, state, staleAfterSeconds: 2 * offsite.everyMinutes * 60 };
}

function settingsOf({ s3, directory }: NonNullable<Config['snapshots']['offsite']>): RemoteSettings {
  if (s3 !== undefined) return { s3: { ...s3, proxyVariables: readProxyVariables() } };
  if (directory !== undefined) return { directory };
  throw new AgentError('CONFIG_INVALID', '`snapshots.offsite` has neither `s3` nor `directory`');
}
