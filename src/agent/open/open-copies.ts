import {
  keepFetchingCopies,
  newestSnapshots,
  type PeerCopyOptions,
} from '../../backup/peers/fetch-copies.ts';
import { serveIncludedFiles } from '../../backup/peers/included-transfer.ts';
import { serveLog } from '../../backup/peers/serve-log.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<
  AgentParts,
  'archive' | 'catalog' | 'clock' | 'history' | 'localLog' | 'mesh' | 'operations'
> & {
  readonly methods: PeerMethods;
};

/** Offers the newest snapshots and the log of this host to its peers, and fetches copies of their snapshots. */
export function openCopies(
  { config, log }: Pick<AgentOptions, 'config' | 'log'>,
  { archive, catalog, clock, history, localLog, mesh, methods, operations }: Parts,
  opened: ShutdownStack,
): void {
  const options: PeerCopyOptions = {
    self: config.agent.name,
    peers: config.mesh.peers.map(({ name }) => name),
    copies: config.snapshots.copies,
    lineage: (manifest) => history.relationOf(manifest),
    call: methods.call,
    unlessRestoring: (transfer, signal) => unlessRestoring(operations, transfer, signal),
    catalog,
    mesh,
    clock,
    log,
  };
  const usesTls = config.mesh.tls !== undefined;
  const pieces = serveLog(archive?.source ?? localLog);
  opened.onClose('reads of the log', () => pieces.close());
  methods.serve({
    ...pieces.methods,
    'snapshot.newest': async () => ({ snapshots: await newestSnapshots(options) }),
    'snapshot.files': (_peer, request) => serveIncludedFiles({ catalog, usesTls }, request),
  });
  if (options.copies > 0 && options.peers.length > 0) opened.repeat(keepFetchingCopies(options));
}
