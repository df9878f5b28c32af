import { constants } from 'node:fs';
import { access, stat } from 'node:fs/promises';
import { basename, dirname, join, resolve } from 'node:path';
import { requireUnpacked } from '../../../backup/catalog/import-export/packed-file.ts';
import { newestFirst } from '../../../backup/catalog/ranking/ranking.ts';
import { readAlarms } from '../../../backup/catalog/ranking/read-alarms.ts';
import { findStored } from '../../../backup/catalog/storage/find-stored.ts';
import { SnapshotDirectoryReader } from '../../../backup/catalog/storage/snapshot-directory.ts';
import { openVerifier } from '../../../backup/catalog/verify/verifier.ts';
import { latestOnHost } from '../../../backup/histories/latest-on-host.ts';
import { AgentError, messageOf, systemCodeOf } from '../../../base/errors/agent-error.ts';
import { readTextIfPresent } from '../../../base/files/durable-file.ts';
import { disputeOf } from '../../../formats/snapshot/snapshot-dispute.ts';
import { parseManifest, type SnapshotManifest } from '../../../formats/snapshot/snapshot-manifest.ts';
import { LineageStore } from '../../../health/history/lineage-store.ts';
import { looksLikeSnapshotId } from '../../ids/match-id.ts';
import { requireEnoughCharacters, wholeId } from '../../ids/whole-id.ts';
import type { Session } from '../../session.ts';
import { warnIfDisputed } from './warn-disputed.ts';

/** A snapshot file that exists and is readable. Its content is not verified. */
export interface FoundSnapshot {
  readonly path: string;
  /** The name for output: the ID, or the path from the command line. */
  readonly name: string;
  readonly manifest?: SnapshotManifest;
  /** Why the existing manifest cannot be used. */
  readonly manifestProblem?: string;
}

/**
 * Finds a snapshot without an agent. `which` is a file when it contains a `/` or names an existing file. Otherwise it
 * is an ID, which can be shortened, or `latest` in the configured snapshot directory.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`, `ID_AMBIGUOUS`, `FILE_FORBIDDEN`, `FILE_UNREADABLE`, `FILE_PACKED`, `CONFIG_INVALID`.
 */
export async function findSnapshot(session: Session, which: string): Promise<FoundSnapshot> {
  const path = resolve(session.surroundings.workingDirectory, which);
  const found = (await namesFile(session, which))
    ? { path, name: which, ...(await manifestBeside(path)) }
    : await stored(session, which);
  await requireReadable(found.path);
  await requireUnpacked(found.path);
  warnIfDisputed(session, found.name, found.manifest && disputeOf(found.manifest));
  return found;
}

/** Reports whether an argument names a file, not a stored snapshot. */
export async function namesFile({ surroundings }: Session, which: string): Promise<boolean> {
  return which.includes('/') || (await isFile(resolve(surroundings.workingDirectory, which)));
}

/** Reports whether an argument names a snapshot, where it could also be a key. Most keys contain a `/`, like a path. */
export async function namesSnapshot({ surroundings }: Session, word: string): Promise<boolean> {
  const looksLikeOne = word === 'latest' || looksLikeSnapshotId(word) || /^\.\.?\/|\.db$/.test(word);
  return looksLikeOne || (await isFile(resolve(surroundings.workingDirectory, word)));
}

/**
 * Requires `latest`, or the form of an ID, whole or shortened.
 *
 * @throws {AgentError} `SNAPSHOT_UNKNOWN`; `ID_AMBIGUOUS` if it is too short.
 */
export function requireId(which: string): void {
  if (which === 'latest' || looksLikeSnapshotId(which)) return;
  if (/^[0-9a-f]*$/.test(which)) requireEnoughCharacters(which);
  const shown = JSON.stringify(which.slice(0, 150));
  throw new AgentError('SNAPSHOT_UNKNOWN', `${shown} is neither an existing file nor a snapshot ID`);
}

async function stored(session: Session, which: string): Promise<FoundSnapshot> {
  requireId(which);
  const { agent, etcd, snapshots } = await allowed(() => session.readConfig());
  const { directory } = snapshots;
  try {
    const latestOf = async (
      manifests: readonly SnapshotManifest[],
      place: string,
    ): Promise<SnapshotManifest> => {
      const { clock, threadProgram } = session.surroundings;
      const history = await LineageStore.open(agent.stateDir);
      const sorted = newestFirst(manifests, {
        lineage: (each) => history.relationOf(each),
        nowMs: clock.now(),
      });
      const alarms = await readAlarms(openVerifier(threadProgram), etcd.dataDir);
      return latestOnHost(sorted, { record: history.record, alarms, place });
    };
    const reader = new SnapshotDirectoryReader(directory);
    const { id, ...found } = await allowed(async () => {
      const whole = await wholeId(session, 'snapshots', which, () => reader.ids());
      return await findStored(reader, whole, latestOf);
    });
    return { name: id, ...found };
  } catch (error) {
    if (error instanceof AgentError || systemCodeOf(error) === undefined) throw error;
    throw new AgentError('SNAPSHOT_UNKNOWN', `cannot read ${directory}: ${messageOf(error)}`, {
      cause: error,
    });
  }
}

/** Reads the manifest beside a file in the snapshot directory of an agent. */
async function manifestBeside(path: string): Promise<Partial<FoundSnapshot>> {
  if (basename(path) !== 'snapshot.db') return {};
  const text = await allowed(() => readTextIfPresent(join(dirname(path), 'manifest.json')));
  if (text === undefined) return {};
  const parsed = parseManifest(text);
  return parsed.ok ? { manifest: parsed.manifest } : { manifestProblem: parsed.problem };
}

async function isFile(path: string): Promise<boolean> {
  return await stat(path).then(
    (found) => found.isFile(),
    () => false,
  );
}

/** Accepts regular files only: reading a pipe or a device can block. */
async function requireReadable(path: string): Promise<void> {
  try {
    await allowed(async () => {
      const found = await stat(path);
      if (!found.isFile())
        throw new Error(found.isDirectory() ? 'it is a directory' : 'it is not a regular file');
      await access(path, constants.R_OK);
    });
  } catch (error) {
    if (error instanceof AgentError) throw error;
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(error)}`, {
      cause: error,
      details: { path },
    });
  }
}

/** Converts permission errors to `FILE_FORBIDDEN`, whose hint names the users with access. */
async function allowed<T>(act: () => Promise<T>): Promise<T> {
  try {
    return await act();
  } catch (error) {
    const code = systemCodeOf(error instanceof AgentError ? error.cause : error);
    if (code !== 'EACCES' && code !== 'EPERM') throw error;
    throw new AgentError('FILE_FORBIDDEN', messageOf(error), { cause: error });
  }
}
