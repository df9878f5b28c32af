import type { IncomingMessage } from 'node:http';
import { isIP } from 'node:net';

const LOOPBACK = /^(::ffff:)?127\.|^::1$/;

/**
 * Whether a client on this host asks for another host's name. A web site could let its name lead to 127.0.0.1, and read the
 * page in the browser of an operator.
 */
export function hasForeignName({
  headers: { host = '' },
  socket: { localAddress = '' },
}: Pick<IncomingMessage, 'headers' | 'socket'>): boolean {
  if (!LOOPBACK.test(localAddress)) return false;
  const url = `http://${host}`;
  const name = URL.canParse(url) ? new URL(url).hostname.replace(/^\[(.*)\]$/, '$1') : '';
  return name !== 'localhost' && isIP(name) === 0;
}
