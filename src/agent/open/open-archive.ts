import { Archive } from '../../backup/archive/archive.ts';
import { localBasesOf } from '../../backup/archive/piece-retention.ts';
import { StoredPieces } from '../../backup/archive/stored-pieces.ts';
import type { LogSource } from '../../backup/pieces/log-source.ts';
import { crashPoints } from '../../base/tasks/crash-point.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import { disputeOfMember } from '../../formats/snapshot/member-dispute.ts';
import { HistoryWatch } from '../../health/forks/history-watch.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { readCheckpoint, recoveryBytesOf } from '../../host/temporary-etcd/replay-entries.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type Parts = Pick<AgentParts, 'catalog' | 'etcd' | 'stray' | 'history' | 'clock'> & {
  readonly reservedBytes: () => Promise<number>;
};

/** Opens the pieces of the log. The archive reads nothing until `followLog` starts it. */
export function openArchive(
  options: AgentOptions,
  parts: Parts,
): ReturnType<typeof openPieces> & Pick<AgentParts, 'histories'> {
  const { config, log } = options;
  const pieces = openPieces(options, parts);
  return {
    ...pieces,
    histories: new HistoryWatch({ ...parts, ...pieces, walDir: walDirOf(config.etcd), log }),
  };
}

function openPieces(
  { config, environment, threadProgram, log }: AgentOptions,
  { catalog, stray, history, ...parts }: Parts,
): { readonly archive: Archive | undefined; readonly localLog: LogSource } {
  const { directory, log: settings } = config.snapshots;
  const localLog = new StoredPieces(directory, config.agent.name);
  if (settings === undefined) return { archive: undefined, localLog };
  const { startsUnasked } = configuredKind(config);
  const archive = new Archive(localLog, {
    ...parts,
    walDir: walDirOf(config.etcd),
    windowMs: settings.windowHours * 3_600_000,
    maxSizeBytes: settings.maxSizeMiB * 1024 * 1024,
    bases: async () => localBasesOf(await catalog.list()),
    isInUse: (id) => catalog.isInUse(id),
    snapshots: () => catalog.list(),
    recoveryBytes: async () => recoveryBytesOf((await catalog.newestVerified())?.sizeBytes ?? 0),
    lineage: () => history.record,
    readDatabase: (signal) => readCheckpoint(threadProgram, config.etcd.dataDir, signal),
    isStray: (signal) => stray.isStray(signal),
    isOnlyMember: () => startsUnasked && history.record.members?.length === 1,
    isDisputed: (member) => disputeOfMember([history.record], member) !== undefined,
    pass: crashPoints(environment.crash),
    log,
  });
  catalog.logBeside = {
    // Pieces that cannot be listed must not stop the snapshots.
    basesAmong: async (manifests) =>
      (await archive.keeper.decide(localBasesOf(manifests)).catch(() => undefined))?.baseIds ?? [],
    makeRoom: (missingBytes) => archive.keeper.makeRoom(missingBytes),
  };
  return { archive, localLog };
}
