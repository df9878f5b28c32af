import { AgentError } from '../../base/errors/agent-error.ts';
import { operationId } from '../../formats/fields/identifiers.ts';
import type { IdKind } from '../../formats/methods/control.ts';
import { isSnapshotId } from '../../formats/snapshot/snapshot-manifest.ts';
import type { Session } from '../session.ts';
import { FEWEST_CHARACTERS, matchingIds } from './match-id.ts';

const LISTED = 10;

/** The hints of both codes name the command that lists the IDs. */
const UNKNOWN = {
  snapshots: (id) => new AgentError('SNAPSHOT_UNKNOWN', `there is no snapshot ${id} on this host`),
  'snapshots-anywhere': (id) =>
    new AgentError(
      'SNAPSHOT_UNKNOWN',
      `there is no snapshot ${id} on this host, nor among the newest ones on the other hosts`,
    ),
  copies: (id) =>
    new AgentError(
      'SNAPSHOT_UNKNOWN',
      `there is no copy of ${id}. List them: \`lifeboat snapshot list --offsite\``,
    ),
  operations: (id) => new AgentError('OPERATION_UNKNOWN', `there is no restore or rejoin ${id} on this host`),
} as const satisfies Record<IdKind, (id: string) => AgentError>;

/**
 * Returns the whole ID for one that the operator may have shortened. Every command calls it first, so that the agent
 * only gets and records whole IDs. Does not check whether a whole ID exists.
 *
 * @param list - Returns the known IDs. Default: asks the agent.
 * @throws {AgentError} `ID_AMBIGUOUS` with the matching IDs, or if it is too short; `SNAPSHOT_UNKNOWN`; `OPERATION_UNKNOWN`.
 */
export async function wholeId(
  session: Session,
  of: IdKind,
  typed: string,
  list = async (): Promise<readonly string[]> => (await session.call('ids.list', { of })).ids,
): Promise<string> {
  if (typed === 'latest' || isWholeId(typed)) return typed;
  requireEnoughCharacters(typed);
  const matches = matchingIds(typed, await list());
  const [first, ...others] = matches;
  const shown = JSON.stringify(typed.slice(0, 150));
  if (first === undefined) throw UNKNOWN[of](shown);
  if (others.length === 0) return first;
  const more = matches.length > LISTED ? [`and ${matches.length - LISTED} more`] : [];
  throw new AgentError(
    'ID_AMBIGUOUS',
    [`${shown} can mean ${matches.length} IDs:`, ...matches.slice(0, LISTED), ...more].join('\n'),
    { details: { ids: matches } },
  );
}

/** @throws {AgentError} `ID_AMBIGUOUS`. A short ID must not be reported as unknown, because it can exist. */
export function requireEnoughCharacters(typed: string): void {
  if (typed.length >= FEWEST_CHARACTERS) return;
  throw new AgentError(
    'ID_AMBIGUOUS',
    `${JSON.stringify(typed)} is too short for an ID: type at least ${FEWEST_CHARACTERS} characters`,
  );
}

function isWholeId(typed: string): boolean {
  return (
    isSnapshotId(typed) ||
    operationId.safeParse(typed).success ||
    /^(rejoin|replace)-[0-9]{8}T[0-9]{6}Z$/.test(typed)
  );
}
