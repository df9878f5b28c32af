import { isIP } from 'node:net';
import * as z from 'zod';
import { hasControlCharacters } from '../../../base/text/control-characters.ts';
import { withoutFinalSlashes } from '../../../base/text/final-slashes.ts';

// Field types that several sections share. The messages follow the key ("etcd.dataDir: must …") and
// never contain the value, because it could be a secret.

const CONTROL_CHARACTERS = 'must not contain control characters, for example a line break or a tab';
const PORT_RANGE = 'must have a port from 1 to 65535';

/** The host in a URL, as a part of a regular expression. */
export const HOST = String.raw`(\[[0-9a-fA-F:.]+\]|[^\s/:@[\]]+)`;

/** An absolute path without `.` and `..`. */
export function absolutePath(): z.ZodType<string, string> {
  return z
    .string()
    .regex(/^\//, 'must be an absolute path')
    .regex(/^(?!.*(^|\/)\.\.?(\/|$))/, 'must not contain `.` or `..` as a path segment')
    .refine(isPlain, CONTROL_CHARACTERS)
    .transform(withoutTrailingSlash);
}

/** A list that can be written as its only entry. */
export function listOrOne<T>(list: z.ZodType<T>): z.ZodType<T> {
  return z.preprocess((value) => (isSingle(value) ? [value] : value), list);
}

function isSingle(value: unknown): boolean {
  return value !== undefined && value !== null && !Array.isArray(value);
}

/** A program and its arguments. It runs without a shell. A program without arguments needs no list. */
export function command(): z.ZodType<string[]> {
  const words = z
    .array(
      z.string().min(1, 'must not be empty'),
      'must be a list: the program and each argument are one entry',
    )
    .min(1, 'must contain a program and its arguments, one list entry each')
    .refine(([program]) => program === undefined || program.startsWith('/'), {
      error: 'must be the absolute path of a program',
      path: [0],
    })
    .refine(([program = '']) => isPlain(program), { error: CONTROL_CHARACTERS, path: [0] });
  // A text with spaces could be a path or a command line.
  return z.preprocess((value) => (typeof value === 'string' && /^\S+$/.test(value) ? [value] : value), words);
}

/** A time limit in whole seconds, from 1 to a day. */
export function seconds(): z.ZodType<number, number> {
  return z
    .int('must be a whole number of seconds')
    .min(1, 'must be at least 1')
    .max(86_400, 'must be at most 86400');
}

/**
 * A URL without a path. Removes slashes at its end, so that equal URLs have equal texts.
 *
 * @param form - A regular expression for the URL without these slashes.
 */
export function url(form: string, message: string): z.ZodType<string, string> {
  return z
    .string()
    .regex(new RegExp(`^(${form})/*$`), { error: message, abort: true })
    .refine(isPlain, CONTROL_CHARACTERS)
    .overwrite(withoutFinalSlashes)
    .refine(hasValidPort, PORT_RANGE);
}

function hasValidPort(text: string): boolean {
  const port = /^\w+:\/\/[^/]+:(\d+)$/.exec(text)?.[1];
  return port === undefined || isPort(Number(port));
}

/**
 * `http://host:port` or `https://host:port`. etcd requires a port and allows no path (etcd:
 * client/pkg/types/urls.go).
 */
export function etcdUrl(): z.ZodType<string, string> {
  return url(String.raw`https?://${HOST}:\d+`, 'must be http://host:port or https://host:port');
}

/** A client URL of etcd. `unix` and `unixs` (with TLS) are Unix sockets. */
export function etcdEndpoint(): z.ZodType<string, string> {
  return url(
    String.raw`https?://${HOST}:\d+|unixs?:///\S*[^\s/]`,
    'must be http://host:port, https://host:port, unix:///path or unixs:///path',
  );
}

/**
 * An IP address and a port to listen on. Host names are rejected, because their address can change.
 */
export function listenAddress(): z.ZodType<ListenAddress, string> {
  return z.string().transform((text, context): ListenAddress => {
    const address = parseListenAddress(text);
    if (address !== undefined) return address;
    const isOnlyPortWrong = parseListenAddress(text.replace(/:\d+$/, ':1')) !== undefined;
    context.addIssue({
      code: 'custom',
      message: isOnlyPortWrong
        ? PORT_RANGE
        : 'must be an IP address and a port, for example 10.0.0.1:7400 or [::1]:7400',
    });
    return z.NEVER;
  });
}

/**
 * The name of an agent. It is used in the DNS names of certificates, in snapshot IDs and in
 * commands.
 */
export function agentName(): z.ZodType<string, string> {
  return z
    .string()
    .regex(
      /^[a-z0-9]([a-z0-9-]*[a-z0-9])?(\.[a-z0-9]([a-z0-9-]*[a-z0-9])?)*$/,
      'must be a host name of lower-case letters, digits, hyphens and dots',
    )
    .max(63, 'must be at most 63 characters');
}

function isPlain(text: string): boolean {
  return !hasControlCharacters(text);
}

function withoutTrailingSlash(path: string): string {
  return path.replace(/\/+/g, '/').replace(/(.)\/$/, '$1');
}

interface ListenAddress {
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

function isPort(port: number): boolean {
  return port >= 1 && port <= 65_535;
}
