import { isIP } from 'node:net';

export interface ListenAddress {
  readonly host: string;
  readonly port: number;
}

/** Parses `127.0.0.1:7400` or `[::1]:7400`. Returns `undefined` for anything else. */
export function parseListenAddress(text: string): ListenAddress | undefined {
  const parts = /^(?:\[([^\]]+)\]|([^:]+)):(\d{1,5})$/.exec(text);
  if (parts === null) return undefined;
  const [, v6, v4] = parts;
  const port = Number(parts[3]);
  const host = v6 ?? v4 ?? '';
  if (isIP(host) !== (v6 === undefined ? 4 : 6)) return undefined;
  return isPort(port) ? { host, port } : undefined;
}

export function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}
