import * as z from 'zod';
import { parseListenAddress, type ListenAddress } from './listen-address.ts';

// Field types that several sections share. The messages follow the key ("etcd.dataDir: must …") and
// never contain the value, because it could be a secret.

/** An absolute path without `.` and `..`. */
export function absolutePath(): z.ZodType<string, string> {
  return z
    .string()
    .regex(/^\//, 'must be an absolute path')
    .regex(/^(?!.*(^|\/)\.\.?(\/|$))/, 'must not contain `.` or `..` as a path segment')
    .transform(withoutTrailingSlash);
}

/** A program and its arguments. It runs without a shell. */
export function command(): z.ZodType<string[], string[]> {
  return z
    .array(z.string().min(1, 'must not be empty'))
    .min(1, 'must contain a program and its arguments, one list entry each')
    .refine((words) => words[0] === undefined || words[0].startsWith('/'), {
      error: 'must be the absolute path of a program',
      path: [0],
    });
}

/** A time limit in whole seconds, from 1 to a day. */
export function seconds(): z.ZodType<number, number> {
  return z
    .int('must be a whole number of seconds')
    .min(1, 'must be at least 1')
    .max(86_400, 'must be at most 86400');
}

/**
 * `http://host:port` or `https://host:port`. etcd requires a port and allows no path (etcd:
 * client/pkg/types/urls.go).
 */
export function etcdUrl(): z.ZodType<string, string> {
  return z
    .string()
    .regex(
      /^https?:\/\/(\[[0-9a-fA-F:.]+\]|[^\s/:@[\]]+):\d{1,5}$/,
      'must be http://host:port or https://host:port',
    );
}

/** A client URL of etcd. `unix` and `unixs` (with TLS) are Unix sockets. */
export function etcdEndpoint(): z.ZodType<string, string> {
  return z
    .string()
    .regex(
      /^(https?:\/\/(\[[0-9a-fA-F:.]+\]|[^\s/:@[\]]+):\d{1,5}|unixs?:\/\/\/\S+)$/,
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
    context.addIssue({
      code: 'custom',
      message: 'must be an IP address and a port, for example 10.0.0.1:7400 or [::1]:7400',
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

function withoutTrailingSlash(path: string): string {
  return path.replace(/\/+/g, '/').replace(/(.)\/$/, '$1');
}
