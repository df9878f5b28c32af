import { Archive } from '../../backup/archive/archive.ts';
import { localBasesOf } from '../../backup/archive/piece-retention.ts';
import { StoredPieces } from '../../backup/archive/stored-pieces.ts';
import type { LogSource } from '../../backup/pieces/log-source.ts';
import { crashPoints } from '../../base/crash-point.ts';
import { walDirOf } from '../../etcd/data-directory/paths.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

type Parts = Pick<AgentParts, 'catalog' | 'etcd' | 'stray' | 'clock'> & {
  readonly reservedBytes: () => Promise<number>;
};

/** Opens the pieces of the log. The archive reads nothing until `followLog` starts it. */
export function openArchive(
  { config, environment, log }: Pick<AgentOptions, 'config' | 'environment' | 'log'>,
  { catalog, stray, ...parts }: Parts,
): { readonly archive: Archive | undefined; readonly localLog: LogSource } {
  const { directory, log: settings } = config.snapshots;
  const localLog = new StoredPieces(directory, config.agent.name);
  if (settings === undefined) return { archive: undefined, localLog };
  const archive = new Archive(localLog, {
    ...parts,
    walDir: walDirOf(config.etcd),
    windowMs: settings.windowHours * 3_600_000,
    maxSizeBytes: settings.maxSizeMiB * 1024 * 1024,
    bases: async () => localBasesOf(await catalog.list()),
    isStray: (signal) => stray.isStray(signal),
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
