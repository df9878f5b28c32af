import { keepBase, type BaseContext } from '../../backup/offsite/keep-log-base.ts';
import { LogUploader } from '../../backup/offsite/log-uploader.ts';
import type { LogUploads } from '../../backup/offsite/log-uploads.ts';
import { AgentError } from '../../base/agent-error.ts';
import { crashPoints } from '../../base/crash-point.ts';
import type { PeerHandlers } from '../../formats/peer-methods.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { trackSnapshot } from '../parts/track-snapshot.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<
  AgentParts,
  'config' | 'archive' | 'offsite' | 'etcd' | 'stray' | 'backup' | 'operations' | 'call' | 'log'
> &
  Parameters<typeof trackSnapshot>[0];

/** Keeps the log in the off-site store. Returns `undefined` without a store, or without `snapshots.log`. */
export function openLogUploads(
  parts: Parts,
  { environment }: Pick<AgentOptions, 'environment'>,
  opened: ShutdownStack,
): LogUploads | undefined {
  const { config, archive, offsite, etcd, stray, backup, operations, call, log } = parts;
  const settings = config.snapshots.log;
  if (settings === undefined || archive === undefined || offsite === undefined) return undefined;
  const { self, peers } = offsite.context.identity;
  const save = (signal: AbortSignal): ReturnType<typeof backup.save> =>
    trackSnapshot(
      parts,
      () => undefined,
      (report) => backup.save({ trigger: 'schedule', givesWay: true }, signal, report),
    );
  const context: BaseContext = {
    ...offsite.context,
    ...{ archive, etcd, call, log },
    everyMs: settings.everySeconds * 1000,
    place: peers.filter(({ name }) => name < self).length,
    pass: crashPoints(environment.crash),
    isStray: (signal) => stray.isStray(signal),
    isRestoring: () => operations.active !== undefined,
    save: async (closing) => {
      const taken = await unlessRestoring(operations, save, closing);
      return taken !== undefined && 'manifest' in taken ? taken.manifest : undefined;
    },
    onStored: offsite.lookNow,
  };
  const uploader = new LogUploader(context);
  const stopping = new AbortController();
  const ended = Promise.all([uploader.run(stopping.signal), keepBase(context, uploader, stopping.signal)]);
  opened.onClose('uploads of the log', async () => {
    stopping.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await ended;
  });
  return uploader;
}

/** The method with which the hosts tell each other how far the store has the log. */
export function logUploadMethods({
  logUploads,
}: Pick<AgentParts, 'logUploads'>): Pick<PeerHandlers, 'offsite.log'> {
  return {
    'offsite.log': async (_peer, message, signal) => (await logUploads?.exchange(message, signal)) ?? {},
  };
}
