import { parseStoredJson } from '../../base/encodings/stored-json.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { PeerParams, PeerResult } from '../../formats/methods/peer-methods.ts';
import {
  contentOf,
  formatIncludedFiles,
  INCLUDED_PART_BYTES,
  includedFiles,
  MAX_INCLUDED_DOCUMENT_BYTES,
} from '../../formats/snapshot/included-files.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { Catalog } from '../catalog/catalog.ts';

const PART_TIMEOUT_MS = 10_000;
const MAX_PARTS = MAX_INCLUDED_DOCUMENT_BYTES / INCLUDED_PART_BYTES;

/**
 * The mesh method `snapshot.files`. Without mutual TLS, no snapshot has files for a peer.
 *
 * @throws {AgentError} The errors of `Catalog.includedFiles`.
 */
export async function serveIncludedFiles(
  { catalog, usesTls }: { readonly catalog: Pick<Catalog, 'includedFiles'>; readonly usesTls: boolean },
  { id, index }: PeerParams<'snapshot.files'>,
): Promise<PeerResult<'snapshot.files'>> {
  const files = usesTls ? await catalog.includedFiles(id) : undefined;
  if (files === undefined) return {};
  const bytes = Buffer.from(formatIncludedFiles(files));
  const end = (index + 1) * INCLUDED_PART_BYTES;
  return {
    part: { content: bytes.toString('base64', end - INCLUDED_PART_BYTES, end), isLast: end >= bytes.length },
  };
}

/**
 * Adds the included files that a peer has to a stored snapshot.
 *
 * @returns False if the peer has none, does not have the snapshot, or runs an earlier release.
 * @throws {AgentError} `FRAME_INVALID`, and the errors of the call and of `Catalog.addIncludedFiles`.
 */
export async function fetchIncludedFiles(
  { call, catalog }: { readonly call: CallAgent; readonly catalog: Pick<Catalog, 'addIncludedFiles'> },
  { id, peer }: { readonly id: string; readonly peer: string },
  signal: AbortSignal,
): Promise<boolean> {
  const text = await receive(call, { id, peer }, signal).catch(noneIfLacking);
  if (text === undefined) return false;
  const parsed = parseStoredJson(text, includedFiles);
  if (parsed.state !== 'read')
    throw new AgentError('FRAME_INVALID', `invalid included files of ${id} from ${peer}: ${parsed.problem}`);
  await catalog.addIncludedFiles(id, parsed.value);
  return true;
}

async function receive(
  call: CallAgent,
  { id, peer }: { readonly id: string; readonly peer: string },
  signal: AbortSignal,
): Promise<string | undefined> {
  const parts: Buffer[] = [];
  for (let index = 0; index < MAX_PARTS; index += 1) {
    const { part } = await call(
      peer,
      'snapshot.files',
      { id, index },
      { timeoutMs: PART_TIMEOUT_MS, signal },
    );
    if (part === undefined) return undefined;
    parts.push(contentOf(part));
    if (part.isLast) return Buffer.concat(parts).toString();
  }
  const found = `the included files of ${id} from ${peer} have more than ${MAX_INCLUDED_DOCUMENT_BYTES} bytes`;
  throw new AgentError('FRAME_INVALID', found);
}

function noneIfLacking(error: unknown): undefined {
  const lacking = ['PEER_OUTDATED', 'METHOD_UNKNOWN', 'SNAPSHOT_UNKNOWN'];
  if (error instanceof AgentError && lacking.includes(error.code)) return undefined;
  throw error;
}
