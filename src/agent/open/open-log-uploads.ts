import { placeAmong } from '../../backup/offsite/copy-upload/upload-time.ts';
import { keepStoredBase, type BaseContext } from '../../backup/offsite/log-upload/keep-log-base.ts';
import type { LogUploads } from '../../backup/offsite/log-upload/log-upload-state.ts';
import { LogUploader } from '../../backup/offsite/log-upload/log-uploader.ts';
import { crashPoints } from '../../base/tasks/crash-point.ts';
import type { PeerHandlers } from '../../formats/methods/peer-methods.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { saveBase } from '../parts/track-snapshot.ts';

type Parts = Pick<AgentParts, 'config' | 'archive' | 'offsite' | 'etcd' | 'stray' | 'histories' | 'call'> &
  Parameters<typeof saveBase>[0];

/** Keeps the log in the off-site store. Returns `undefined` without a store, or without `snapshots.log`. */
export function openLogUploads(
  parts: Parts,
  { environment }: Pick<AgentOptions, 'environment'>,
  opened: ShutdownStack,
): LogUploads | undefined {
  const { config, archive, offsite, etcd, stray, operations, call, log } = parts;
  const settings = config.snapshots.log;
  if (settings === undefined || archive === undefined || offsite === undefined) return undefined;
  const { self, peers } = offsite.context.identity;
  const context: BaseContext = {
    ...offsite.context,
    archive,
    etcd,
    call,
    log,
    everyMs: settings.everySeconds * 1000,
    place: placeAmong(self, peers),
    pass: crashPoints(environment.crash),
    isStray: (signal) => stray.isStray(signal),
    isRestoring: () => operations.active !== undefined,
    save: (signal) => saveBase(parts, false, signal),
    compare: (end, signal) => parts.histories.compare(end, signal),
    onStored: offsite.lookNow,
  };
  const uploader = new LogUploader(context);
  opened.onClose('uploads of the log', () => uploader.close());
  opened.repeat(uploader.job);
  opened.repeat(keepStoredBase(context, uploader));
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
