import { BlockList, isIP } from 'node:net';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { S3Settings } from '../remote/remote-settings.ts';

export interface ChosenProxy {
  /** Can contain a password. */
  readonly url: URL;
  /** The key or the variable that names the proxy, for messages. */
  readonly setting: string;
}

export type ProxySettings = Pick<S3Settings, 'proxy' | 'proxyVariables'>;

interface Target {
  readonly protocol: string;
  readonly hostname: string;
  readonly port?: number | undefined;
}

/**
 * Returns the proxy for a request, or `undefined` for a direct connection.
 *
 * @throws {AgentError} `REMOTE_MISCONFIGURED` if the variable is not the URL of an HTTP proxy.
 */
export function chooseProxy(
  { protocol, hostname, port }: Target,
  { proxy, proxyVariables }: ProxySettings,
): ChosenProxy | undefined {
  if (proxy !== undefined) return proxy === 'none' ? undefined : parseProxy(proxy, '`proxy`');
  if (proxyVariables === undefined) return undefined;
  const [text, variable, usualPort] =
    protocol === 'https:'
      ? ([proxyVariables.https, 'HTTPS_PROXY', 443] as const)
      : ([proxyVariables.http, 'HTTP_PROXY', 80] as const);
  const host = withoutBrackets(hostname.toLowerCase());
  const entries = proxyVariables.noProxy.toLowerCase().split(/[\s,]+/);
  if (text === '' || entries.some((entry) => matches(entry, host, port ?? usualPort))) return undefined;
  return parseProxy(text, variable);
}

function parseProxy(text: string, setting: string): ChosenProxy {
  const whole = text.includes('://') ? text : `http://${text}`;
  if (/^https?:/i.test(whole) && URL.canParse(whole)) return { url: new URL(whole), setting };
  // The value can contain a password.
  const message = `${setting} of the agent must be http://host:port or https://host:port. Correct it, or set \`proxy\``;
  throw new AgentError('REMOTE_MISCONFIGURED', message);
}

/** An entry of `NO_PROXY` is `*`, a range of addresses, or a domain or an address with an optional port. */
function matches(entry: string, host: string, port: number): boolean {
  if (entry === '*') return true;
  if (entry.includes('/')) return isInRange(host, entry);
  const [, name = entry, onlyPort = port] = /^(\[.+\]|[^:]+):(\d+)$/.exec(entry) ?? [];
  const domain = withoutBrackets(name).replace(/^\*?\./, '');
  const isBelow = isIP(host) === 0 && domain !== '' && host.endsWith(`.${domain}`);
  return Number(onlyPort) === port && (host === domain || isBelow);
}

function isInRange(host: string, range: string): boolean {
  const [, address = '', bits = ''] = /^(.+)\/(\d+)$/.exec(range) ?? [];
  const version = isIP(host);
  const [family, maxBits] = version === 4 ? (['ipv4', 32] as const) : (['ipv6', 128] as const);
  if (version === 0 || isIP(address) !== version || Number(bits) > maxBits) return false;
  const addresses = new BlockList();
  addresses.addSubnet(address, Number(bits), family);
  return addresses.check(host, family);
}

function withoutBrackets(host: string): string {
  return host.replace(/^\[(.*)\]$/, '$1');
}
