import { AgentError } from './agent-error.ts';

/** Two agents that know each other by their keys cannot connect, because one of them has a new key. */
export interface KeyMismatch {
  /** The agent with the new key. */
  readonly reinstalled: string;
  /** The agent that does not know this key. */
  readonly knownBy: string;
}

export function inviteAgainCommand(name: string): string {
  return `lifeboat invite ${name} --replace-key`;
}

export function inviteAgainText({ reinstalled, knownBy }: KeyMismatch): string {
  return `Run \`${inviteAgainCommand(reinstalled)}\` on ${knownBy}, and the line that it prints on ${reinstalled}`;
}

/** States what was found, from the view of the agent that dials `peer`. */
export function mismatchText({ reinstalled, knownBy }: KeyMismatch, peer: string): string {
  return reinstalled === peer
    ? `${reinstalled} was reinstalled: it has another key than the one that ${knownBy} knows`
    : `${knownBy} refuses the key of ${reinstalled}: ${reinstalled} was reinstalled, or ${knownBy} has not learned of it yet`;
}

export function mismatchError(mismatch: KeyMismatch, peer: string, cause?: unknown): AgentError {
  const message = `${mismatchText(mismatch, peer)}. ${inviteAgainText(mismatch)}`;
  return new AgentError('PEER_REFUSED', message, { cause, details: { peer, ...mismatch } });
}

/** Returns the mismatch that this agent found. A peer cannot report one, because its names become commands. */
export function mismatchOf(error: unknown): KeyMismatch | undefined {
  if (!(error instanceof AgentError)) return undefined;
  const { reinstalled, knownBy, answeredBy } = error.details;
  if (typeof reinstalled !== 'string' || typeof knownBy !== 'string') return undefined;
  return answeredBy === undefined ? { reinstalled, knownBy } : undefined;
}
