import * as z from 'zod';
import { OWNER } from '../../../formats/recovery/messages.ts';
import { absolutePath, etcdEndpoint, etcdUrl, listOrOne, seconds } from './fields.ts';

const tls = z
  .strictObject({
    caFile: absolutePath().describe(
      "The certificates to trust, PEM: a root CA, an intermediate CA, or the member's own certificate. With `--auto-tls`, name `fixtures/client/cert.pem` in the data directory, and not a copy. If that file is lost, the agent trusts the one that etcd creates there.",
    ),
    certFile: absolutePath()
      .exactOptional()
      .describe(
        'The client certificate, PEM. Required if etcd runs with `--client-cert-auth`. Requires `keyFile`. If etcd authentication is enabled, the common name is the etcd user. That user needs the root role.',
      ),
    keyFile: absolutePath().exactOptional().describe('The private key for `certFile`, PEM.'),
    serverName: z
      .string()
      .min(1, 'must not be empty')
      .exactOptional()
      .describe("The name to expect in the member's certificate, if it differs from the host in `endpoint`."),
  })
  .superRefine((section, context) => {
    if ((section.certFile === undefined) === (section.keyFile === undefined)) return;
    context.addIssue({ code: 'custom', message: 'must contain both certFile and keyFile, or neither' });
  })
  .describe('TLS settings for the connection to the member. Required if `endpoint` is https or unixs.');

const auth = z
  .strictObject({
    user: z
      .string()
      .min(1, 'must not be empty')
      .describe('An etcd user with the root role, which Snapshot and HashKV requests require.'),
    passwordFile: absolutePath().describe(
      'A file that contains only the password. A trailing newline and a byte order mark are ignored.',
    ),
  })
  .describe(
    'User and password for etcd authentication. Prefer a client certificate (`tls.certFile`) whose common name is a user with the root role, and omit `auth`. Without quorum, a member cannot check passwords. The agent can then only copy its database file.',
  );

export const etcdSection = z
  .strictObject({
    memberName: z
      .string()
      .regex(/^[^\s,=]+$/, 'must not be empty or contain spaces, commas or `=`')
      .describe("The value of the member's `--name`."),
    endpoint: etcdEndpoint().describe(
      'A client URL of the member on this host: `http://host:port`, `https://host:port`, or a Unix socket as `unix:///path` (with TLS: `unixs:///path`). The host `container` stands for the present address of the container of etcd. Do not use the URL of a load balancer or of another member.',
    ),
    peerUrls: listOrOne(
      z
        .array(etcdUrl())
        .min(1, 'must contain at least one URL')
        .max(16, 'must contain at most 16 URLs')
        .refine((urls) => new Set(urls).size === urls.length, 'must not contain the same URL twice'),
    ).describe(
      'The peer URLs of the member, as `etcdctl member list` shows them. At first these are its `--initial-advertise-peer-urls`. A restored cluster is created with these URLs. A single URL needs no list.',
    ),
    dataDir: absolutePath().describe("The value of the member's `--data-dir`."),
    walDir: absolutePath()
      .exactOptional()
      .describe("The value of the member's `--wal-dir`. Omit it if etcd runs without that flag."),
    binary: absolutePath()
      .exactOptional()
      .describe(
        'The etcd program. The agent reads the etcd version from it while the member is stopped. If unset: the program that starts the member, or else `etcd` on PATH.',
      ),
    owner: z
      .string()
      .regex(OWNER, 'must be `user:group`, by their names or numbers')
      .exactOptional()
      .describe(
        'The owner of new data, as `user:group`. Used only if there is no old data to copy the owner from.',
      ),
    requestTimeoutSeconds: seconds()
      .default(5)
      .describe('Timeout for a short request to the member, in seconds.'),
    tls: tls.exactOptional(),
    auth: auth.exactOptional(),
  })
  .describe('The etcd member on this host.');
