import { ChannelCredentials, Client, type ChannelOptions } from '@grpc/grpc-js';
import { isIP } from 'node:net';
import type { EtcdConnectionOptions } from './connection-options.ts';
import { parseEndpoint, presentEndpoint } from './endpoint.ts';
import { expectServer } from './server-identity.ts';
import { loadTlsContext } from './tls-context.ts';

/**
 * `calls`: one connection for all small calls. `stream`: a separate connection with a large
 * flow-control window.
 */
export type ChannelPurpose = 'calls' | 'stream';

const COMMON: ChannelOptions = {
  // A proxy from the environment is meant for the internet, not for the local etcd.
  'grpc.enable_http_proxy': 0,
  'grpc.service_config_disable_resolution': 1,
  // With the defaults, gRPC may need two minutes to reconnect to a member.
  'grpc.initial_reconnect_backoff_ms': 100,
  'grpc.max_reconnect_backoff_ms': 1000,
  // Detects a host that disappeared without closing the connection. etcd allows one ping in 5 s
  // (--grpc-keepalive-min-time).
  'grpc.keepalive_time_ms': 20_000,
  'grpc.keepalive_timeout_ms': 10_000,
};

const BY_PURPOSE: Record<ChannelPurpose, ChannelOptions> = {
  calls: { 'grpc.max_receive_message_length': 64 << 20 },
  stream: {
    'grpc.use_local_subchannel_pool': 1,
    // With this window, a stream is as fast as `etcdctl snapshot save`.
    'grpc-node.flow_control_window': 1 << 20,
    'grpc.max_receive_message_length': 4 << 20,
  },
};

/**
 * Creates a gRPC channel to the member and reads the certificates. Connects at the first call. The
 * caller closes it.
 *
 * @throws {AgentError} `FILE_UNREADABLE`; `ETCD_AUTH_FAILED` for an invalid certificate or key;
 *   `CONFIG_INVALID` for an invalid endpoint.
 */
export async function openChannel(options: EtcdConnectionOptions, purpose: ChannelPurpose): Promise<Client> {
  const { target, secure, host } = parseEndpoint(await presentEndpoint(options));
  const common = { ...COMMON, ...BY_PURPOSE[purpose] };
  if (!secure) return new Client(target, ChannelCredentials.createInsecure(), common);
  const expectedName = options.tls?.serverName ?? host;
  const credentials = ChannelCredentials.createFromSecureContext(await loadTlsContext(options.tls), {
    checkServerIdentity: expectServer(expectedName),
  });
  return new Client(target, credentials, {
    ...common,
    // TLS does not allow an IP address as the server name (DEP0123 in Node.js), but grpc-js would
    // send it. etcd ignores this name, because it has only one certificate. `expectServer`
    // compares the certificate with `expectedName`.
    'grpc.ssl_target_name_override': isIP(expectedName) === 0 ? expectedName : 'localhost',
  });
}
