import { randomBytes } from 'node:crypto';
import type { ChainId, PieceSummary } from '../../formats/log-piece.ts';

// A chain is a directory, and the name of a closed piece is its summary. So a list reads no piece.

const CHAIN = /^([0-9a-f]{16})(?:-([0-9a-f]{64}))?$/;
const CLOSED = /^(\d{16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})\.piece$/;
const OPEN = /^(\d{16})\.open$/;
const MADE_UP = 'f'.repeat(16);

/** Returns an origin for a history that etcd's log does not tell apart from another one. */
export function madeUpOrigin(): string {
  return MADE_UP + randomBytes(24).toString('hex');
}

export function hasMadeUpOrigin({ origin }: ChainId): boolean {
  return origin?.startsWith(MADE_UP) === true;
}

export function chainOf({ clusterId, origin }: ChainId): ChainId {
  return origin === undefined ? { clusterId } : { clusterId, origin };
}

export function chainName({ clusterId, origin }: ChainId): string {
  return origin === undefined ? clusterId : `${clusterId}-${origin}`;
}

export function parseChainName(name: string): ChainId | undefined {
  const [, clusterId, origin] = CHAIN.exec(name) ?? [];
  return clusterId === undefined ? undefined : chainOf({ clusterId, origin });
}

/** Returns the name of a piece in a summary. It stays the same when the piece is closed. */
export function pieceName(chain: ChainId, firstIndex: number): string {
  return `${chainName(chain)}/${padded(firstIndex)}`;
}

export function openFileName(firstIndex: number): string {
  return `${padded(firstIndex)}.open`;
}

/** Returns the first index of an open piece. */
export function parseOpenFileName(name: string): number | undefined {
  const [, firstIndex] = OPEN.exec(name) ?? [];
  return firstIndex === undefined ? undefined : Number(firstIndex);
}

/** Returns the file name of a closed piece: its summary, with 0 for each unknown value. */
export function closedFileName(piece: PieceSummary): string {
  const { firstIndex, lastIndex, afterMs, firstMs, lastMs, revisionAtMost, sizeBytes } = piece;
  const values = [lastIndex, afterMs, firstMs, lastMs, revisionAtMost, sizeBytes];
  return `${[padded(firstIndex), ...values.map((value) => Math.floor(value ?? 0))].join('-')}.piece`;
}

export function parseClosedFileName(chain: ChainId, name: string): PieceSummary | undefined {
  const values = CLOSED.exec(name)?.slice(1) ?? [];
  const [firstIndex, lastIndex, afterMs, firstMs, lastMs, revisionAtMost, sizeBytes] = values.map(
    (text) => Number(text) || undefined,
  );
  if (firstIndex === undefined || lastIndex === undefined || sizeBytes === undefined) return undefined;
  const extent = { firstIndex, lastIndex, afterMs, firstMs, lastMs, revisionAtMost };
  return { ...chain, name: pieceName(chain, firstIndex), ...extent, sizeBytes };
}

function padded(index: number): string {
  return `${index}`.padStart(16, '0');
}
