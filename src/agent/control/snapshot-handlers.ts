import { splitUnusable } from '../../backup/catalog/storage/unusable-snapshots.ts';
import { findNewerElsewhere } from '../../backup/peers/choose-copy.ts';
import { askForSnapshots } from '../../backup/peers/fetch-copies.ts';
import type { SkippedResult, TakenResult } from '../../backup/take/take-snapshot.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { ControlResult } from '../../formats/methods/control.ts';
import { disputeOf } from '../../formats/snapshot/snapshot-dispute.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { SaveResult, TestRestoreResult } from '../../formats/snapshot/snapshot-results.ts';
import type { TestRestoreReport } from '../../recovery/test-restore/run-test-restore.ts';
import type { ControlContext, ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { FAILED_VERIFICATIONS, trackSnapshot } from '../parts/track-snapshot.ts';
import type { OffsiteMethod } from './offsite-handlers.ts';

type SnapshotMethod = Exclude<
  Extract<keyof ControlHandlers, `snapshot.${string}`>,
  'snapshot.test-restore' | 'snapshot.prune' | 'snapshot.pin' | 'snapshot.point' | OffsiteMethod
>;

/** Handles `lifeboat snapshot …`. */
export function snapshotHandlers(
  parts: AgentParts,
  saveInBackground: (skipUnchanged: boolean, client: ControlContext) => Promise<SaveResult>,
): Pick<ControlHandlers, SnapshotMethod> {
  const { catalog, backup, config } = parts;
  return {
    'snapshot.save': async ({ skipUnchanged, wait = true }, context) => {
      if (!wait) return await saveInBackground(skipUnchanged, context);
      const { signal, onProgress } = context;
      const taken = await trackSnapshot(parts, onProgress, (report) =>
        backup.save({ trigger: 'manual', skipUnchanged }, signal, report),
      );
      return saveResult(parts, taken);
    },
    'snapshot.copy': async (_params, { signal, onProgress }) => {
      const taken = await trackSnapshot(parts, onProgress, (report) =>
        backup.copy({ trigger: 'manual' }, signal, report),
      );
      return saveResult(parts, taken);
    },
    'snapshot.list': async (_params, { signal }) => await listSnapshots(parts, signal),
    'snapshot.verify': async ({ ids }, context) => ({ verified: await verifyEach(parts, ids, context) }),
    'snapshot.import': async ({ path }, { signal, onProgress, given }) => {
      const manifest = await catalog.importFile(path, { given, onProgress }, signal);
      return { manifest, path: catalog.pathOf(manifest.id), removed: [] };
    },
    'snapshot.export': async ({ id: wanted }, { signal, onProgress, sendData }) => {
      const manifest = await catalog.heldBack.waitFor(() => catalog.get(wanted), signal);
      const { id, sizeBytes, sha256 } = manifest;
      let bytes = 0;
      await catalog.readFile(id, signal, async (chunk) => {
        await sendData(chunk);
        bytes += chunk.length;
        onProgress({ phase: 'exporting', bytes, totalBytes: sizeBytes });
      });
      const disputed = disputeOf(manifest);
      const stored = await catalog.includedFiles(id).catch(() => undefined);
      const included = stored && { includedFiles: stored.files.length };
      return { id, sha256, sizeBytes, ...(disputed === undefined ? {} : { disputed }), ...included };
    },
    'snapshot.delete': async ({ id, force, requestedBy }) => {
      const { sizeBytes, sha256 } = await catalog.get(id);
      await catalog.remove(id, { force });
      const by = requestedBy === undefined ? {} : { requestedBy };
      await parts.audit.append({ event: 'snapshot-deleted', snapshot: id, sha256, sizeBytes, force, ...by });
      parts.log.info({ id, sizeBytes, directory: config.snapshots.directory }, 'deleted snapshot on request');
      return { id, freedBytes: sizeBytes };
    },
  };
}

async function listSnapshots(
  { call, catalog, config, history }: AgentParts,
  signal: AbortSignal,
): Promise<ControlResult<'snapshot.list'>> {
  const stored = await catalog.list();
  const peers = config.mesh.peers.map(({ name }) => name);
  const others = await askForSnapshots({ peers, call }, signal);
  const newer = findNewerElsewhere(stored, others, (manifest) => history.relationOf(manifest));
  return {
    directory: catalog.directory,
    snapshots: stored.map((manifest) => ({ ...manifest, path: catalog.pathOf(manifest.id) })),
    ...splitUnusable(await catalog.unusable()),
    elsewhere: newer.map(({ manifest, holders }) => ({ ...manifest, holders: [...holders] })),
    silent: peers.filter((peer) => !others.some(({ agent }) => agent === peer)),
  };
}

type Verified = ControlResult<'snapshot.verify'>['verified'];

async function verifyEach(
  { catalog }: AgentParts,
  ids: 'all' | readonly string[],
  { signal, onProgress }: ControlContext,
): Promise<Verified> {
  const verified: Verified = [];
  for (const wanted of ids === 'all' ? await storedIds(catalog) : ids) {
    // Outside the `try`, so that an unknown id is an error and not a failed verification.
    const { id, sizeBytes } = await catalog.get(wanted);
    const onBytes = (bytes: number): void => {
      onProgress({ phase: `verifying ${id}`, bytes, totalBytes: sizeBytes });
    };
    try {
      verified.push(await withIncludedFiles(catalog, verifiedOf(await catalog.verify(id, signal, onBytes))));
    } catch (error) {
      const { code, message, details } = asAgentError(error);
      if (!FAILED_VERIFICATIONS.includes(code)) throw error;
      const { findings, findingCount } = details;
      verified.push({
        id,
        ok: false,
        grade: 'failed',
        failure: { code, message },
        ...(Array.isArray(findings) ? { findings: [...(findings as string[])] } : {}),
        ...(typeof findingCount === 'number' ? { findingCount } : {}),
      });
    }
  }
  return verified;
}

/** Damaged included files fail the verification, but leave the grade: a restore does not need them. */
async function withIncludedFiles(
  catalog: AgentParts['catalog'],
  found: Verified[number],
): Promise<Verified[number]> {
  try {
    if (found.ok) await catalog.includedFiles(found.id);
    return found;
  } catch (error) {
    const { code, message } = asAgentError(error);
    return { ...found, ok: false, failure: { code, message } };
  }
}

/** Also returns snapshots whose file is missing, so that their verification fails. */
async function storedIds(catalog: AgentParts['catalog']): Promise<string[]> {
  const incomplete = (await catalog.unusable()).filter(({ state }) => state === 'incomplete');
  return [...(await catalog.list()), ...incomplete].map(({ id }) => id);
}

function verifiedOf(manifest: SnapshotManifest): Verified[number] {
  const { id, grade, sha256, sizeBytes, revision, compactRevision, keyCount, hashKv } = manifest;
  const found = {
    sha256,
    sizeBytes,
    revision,
    compactRevision,
    keyCount,
    hashKv,
    findings: [],
    findingCount: 0,
  };
  if (grade !== 'failed') return { id, ok: true, grade, ...found };
  const earlier = manifest.verifications.find((verification) => verification.grade === 'failed');
  const message = `${id} is intact now, but an earlier verification failed (${earlier?.by ?? 'unknown'})`;
  return { id, ok: false, grade, failure: { code: 'SNAPSHOT_DAMAGED', message }, ...found };
}

export function saveResult(
  { catalog }: Pick<AgentParts, 'catalog'>,
  taken: TakenResult | SkippedResult,
): SaveResult {
  if ('skipped' in taken) return { skipped: taken.skipped, removed: [] };
  const { manifest, removed, included, postSnapshot } = taken;
  return {
    manifest,
    path: catalog.pathOf(manifest.id),
    removed: [...removed],
    ...(included && { included: { count: included.count, problems: [...included.problems] } }),
    ...(postSnapshot === undefined
      ? {}
      : {
          postSnapshot: postSnapshot.ok
            ? { ok: true }
            : { ok: false, failure: { code: postSnapshot.error.code, message: postSnapshot.error.message } },
        }),
  };
}

/** Handles `lifeboat snapshot test-restore`. */
export function testRestoreHandlers(parts: AgentParts): Pick<ControlHandlers, 'snapshot.test-restore'> {
  const { testRestores, operations } = parts;
  return {
    'snapshot.test-restore': async ({ id }, { signal, onProgress }) => {
      const { boundBy } = operations;
      if (boundBy !== undefined)
        throw new AgentError('OPERATION_IN_PROGRESS', `restore ${boundBy} is running on this host`);
      return resultOf(await testRestores.run({ id, archive: parts.archive }, signal, onProgress));
    },
  };
}

function resultOf({
  manifest,
  etcdVersion,
  booted,
  durationMs,
  loginProblem,
  logProof,
}: TestRestoreReport): TestRestoreResult {
  const { revision, keyCount, hash } = booted.served;
  const served = { revision, keyCount, hash };
  return {
    manifest,
    etcdVersion,
    served,
    readFrom: booted.readFrom,
    durationMs,
    ...(logProof === undefined ? {} : { logProof }),
    ...(loginProblem === undefined ? {} : { warnings: [`${loginProblem.message}. ${loginProblem.hint}`] }),
  };
}
