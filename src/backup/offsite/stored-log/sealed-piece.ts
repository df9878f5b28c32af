import { createHash } from 'node:crypto';
import { parseStoredJson } from '../../../base/encodings/stored-json.ts';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { textToSign } from '../../../formats/offsite/copy-manifest.ts';
import { pieceSeal, type PieceSeal } from '../../../formats/offsite/log-upload.ts';
import { signText } from '../../../mesh/agent-signature.ts';
import type { AgeHeader } from '../../sealing/age-header.ts';
import { encryptPayload } from '../../sealing/age-payload.ts';
import type { RemoteFile } from '../../stores/remote/remote-store.ts';
import type { StoreSession } from '../../stores/thread/store-session.ts';
import type { CopyTrust } from '../signatures/copy-trust.ts';
import type { OffsiteContext } from '../store/offsite-context.ts';

/** The size of the first read of a piece. More is read only if a trusted host signed the size. */
const FIRST_READ_BYTES = 512 << 10;

interface PieceToSeal {
  readonly name: string;
  /** The content of the piece: its header, and then its blocks. */
  readonly parts: readonly Buffer[];
  readonly sinceIndex: number;
  readonly link?: string | undefined;
  /** The header of age with its file key. Without it, the piece is not encrypted. */
  readonly ageHeader: AgeHeader | undefined;
}

/** Returns the object for the store. @throws {AgentError} The errors of `signText`. */
export async function sealPiece(
  { identity, clock }: Pick<OffsiteContext, 'identity' | 'clock'>,
  { name, parts, sinceIndex, link, ageHeader }: PieceToSeal,
): Promise<Buffer> {
  const body = ageHeader ? [ageHeader.bytes, ...encryptPayload(ageHeader.fileKey, parts)] : parts;
  const document = {
    format: 1,
    piece: name,
    sizeBytes: body.reduce((sum, { length }) => sum + length, 0),
    sha256: sha256Of(body),
    ...(ageHeader && { ageHeaderBytes: ageHeader.bytes.length }),
    sinceIndex,
    ...(link === undefined ? {} : { link }),
    by: identity.self,
    at: new Date(clock.now()).toISOString(),
  };
  const signature = await signText(textToSign(document), identity);
  return Buffer.concat([Buffer.from(`${JSON.stringify({ ...document, signature })}\n`), ...body]);
}

/** A downloaded piece whose bytes and name a trusted host has signed. */
export interface CheckedPiece {
  readonly seal: PieceSeal;
  readonly body: Buffer;
}

interface Refused {
  readonly problem: string;
  /** The store did not give the bytes, so the piece itself can be sound. */
  readonly isUnread?: true;
}

/**
 * Downloads an object, and checks its signature, name and SHA-256. Needs no secret key.
 *
 * @throws {AgentError} The errors of `StoreSession`, and those that can be the same for all objects.
 */
export async function downloadPiece(
  { session, trust }: { readonly session: StoreSession; readonly trust: CopyTrust },
  file: Pick<RemoteFile, 'name' | 'sizeBytes' | 'storedAtMs'>,
): Promise<CheckedPiece | Refused> {
  const { name, sizeBytes } = file;
  const start = await readPart(session, name, 0, Math.min(sizeBytes, FIRST_READ_BYTES));
  if ('problem' in start) return start;
  const sealBytes = start.indexOf('\n') + 1;
  const found = parseStoredJson(start.toString('utf8', 0, sealBytes), pieceSeal, 'first line');
  if (found.state !== 'read') return { problem: found.problem };
  const seal = found.value;
  const problem = await findSealProblem(seal, { ...file, sizeBytes: sizeBytes - sealBytes }, trust);
  if (problem !== undefined) return { problem };
  const rest = await readPart(session, name, start.length, sizeBytes - start.length);
  if ('problem' in rest) return rest;
  const body = Buffer.concat([start.subarray(sealBytes), rest]);
  return sha256Of([body]) === seal.sha256 ? { seal, body } : { problem: 'it does not have its SHA-256' };
}

async function findSealProblem(
  seal: PieceSeal,
  { name, sizeBytes, storedAtMs }: Pick<RemoteFile, 'name' | 'sizeBytes' | 'storedAtMs'>,
  trust: CopyTrust,
): Promise<string | undefined> {
  const { by, at, signature } = seal;
  const problem = await trust.findSignatureProblem({ document: seal, by, at });
  if (problem !== undefined) return problem;
  if (seal.piece !== name) return 'it was signed under another name';
  if (seal.sizeBytes !== sizeBytes) return `it has ${sizeBytes} bytes, expected ${seal.sizeBytes}`;
  return trust.findDistrust(by, storedAtMs, signature);
}

async function readPart(
  session: StoreSession,
  name: string,
  startByte: number,
  lengthBytes: number,
): Promise<Buffer | Refused> {
  if (lengthBytes <= 0) return Buffer.alloc(0);
  const read = await session.readBytes(name, { startByte, lengthBytes });
  if (read === undefined) return { problem: 'it was removed' };
  if ('bytes' in read) return Buffer.from(read.bytes.buffer, read.bytes.byteOffset, read.bytes.length);
  const { kind, code, message } = read.failure;
  // A temporary failure throws, because the log must not seem to end before this piece.
  if (kind === 'fault' && code === 'REMOTE_UNAVAILABLE') throw new AgentError(code, message);
  return { problem: message, isUnread: true };
}

function sha256Of(parts: readonly Buffer[]): string {
  return parts.reduce((hash, part) => hash.update(part), createHash('sha256')).digest('hex');
}
