import { AgentError } from '../../base/errors/agent-error.ts';

/** What a token contains: the secret of an invitation, and the identity of the host that issued it. */
export interface Token {
  /** 16 random bytes in hex. */
  readonly secret: string;
  /** SHA-256 of the host's certificate in hex. The new host sends the secret to no other host. */
  readonly fingerprint: string;
}

const SECRET_BYTES = 16;
/** Base64url can begin with `-`, and the command line would take such a token for an option. */
const PREFIX = 'lb';
const TOKEN = new RegExp(`^${PREFIX}[A-Za-z0-9_-]{64}$`);

export function formatToken({ secret, fingerprint }: Token): string {
  return PREFIX + Buffer.from(secret + fingerprint, 'hex').toString('base64url');
}

/** @throws {AgentError} `USAGE` if the text is not a complete token. */
export function parseToken(text: string): Token {
  if (!TOKEN.test(text)) {
    throw new AgentError(
      'USAGE',
      'the token is incomplete. Copy the whole token that `lifeboat invite` printed',
    );
  }
  const bytes = Buffer.from(text.slice(PREFIX.length), 'base64url');
  return {
    secret: bytes.subarray(0, SECRET_BYTES).toString('hex'),
    fingerprint: bytes.subarray(SECRET_BYTES).toString('hex'),
  };
}
