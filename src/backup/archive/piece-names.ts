import { randomBytes } from 'node:crypto';
import { MADE_UP_ORIGIN } from '../../formats/cluster/history.ts';
import type { ChainId, PieceSummary } from '../../formats/log/log-piece.ts';

// A chain is a directory, and the name of a closed piece is its summary. So a list reads no piece.

const CHAIN = /^([0-9a-f]{16})(?:-([0-9a-f]{64}))?$/;
const CLOSED = /^(\d{16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})-(\d{1,16})\.piece$/;
const OPEN = /^(\d{16})\.open$/;

/** Returns a new origin. @param beginning - `MADE_UP_ORIGIN` or `ENDED_WITHOUT_ORIGIN`. */
export function madeUpOrigin(beginning = MADE_UP_ORIGIN): string {
  return beginning + randomBytes((64 - beginning.length) / 2).toString('hex');
}

export function chainOf({ clusterId, origin }: ChainId): ChainId {
  return origin === undefined ? { clusterId } : { clusterId, origin };
}

export function chainName({ clusterId, origin }: ChainId): string {
  return origin === undefined ? clusterId : `${clusterId}-${origin}`;
}

/** Whether two chains or records have one name. Unlike `compareHistories`, it reads no missing origin as unknown. */
export function hasSameName(one: ChainId, other: ChainId | undefined): boolean {
  return other !== undefined && chainName(one) === chainName(other);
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
