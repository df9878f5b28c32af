import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import { isErrorCode } from '../../base/errors/error-codes.ts';
import type { FailureFrame } from '../../formats/agents/mesh-frame.ts';

const MAX_MESSAGE_CHARS = 8192;
const MAX_DETAILS_CHARS = 65_536;

/** Converts an error to a frame with code, message and details. Stack and cause are not sent. */
export function failureFrame(id: number | undefined, thrown: unknown): FailureFrame {
  const error = asAgentError(thrown);
  const fits = JSON.stringify(error.details).length <= MAX_DETAILS_CHARS;
  return {
    kind: 'failure',
    ...(id === undefined ? {} : { id }),
    code: error.code,
    message: error.message.slice(0, MAX_MESSAGE_CHARS),
    details: fits ? copyOf(error.details) : {},
    retryable: error.retryable,
  };
}

/**
 * Converts a failure frame to an AgentError. `details.answeredBy` is set only for errors from a
 * peer, not for errors of the link. An unknown code from a newer release becomes `PEER_REFUSED`,
 * with the code in `details.code`.
 */
export function errorFromPeer(peer: string, frame: FailureFrame): AgentError {
  const details = { ...frame.details, answeredBy: peer };
  if (isErrorCode(frame.code)) return new AgentError(frame.code, `${peer}: ${frame.message}`, { details });
  return new AgentError('PEER_REFUSED', `${peer}: ${frame.code}: ${frame.message}`, {
    details: { ...details, code: frame.code, retryable: frame.retryable },
  });
}

function copyOf(details: AgentError['details']): FailureFrame['details'] {
  return Object.fromEntries(
    Object.entries(details).map(([key, value]) => [
      key,
      Array.isArray(value) ? [...(value as string[])] : value,
    ]),
  ) as FailureFrame['details'];
}
