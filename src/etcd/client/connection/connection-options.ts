/**
 * The connection settings for one etcd member. Renewed certificate files are used without a
 * restart.
 */
export interface EtcdConnectionOptions {
  /**
   * `http://host:port`, `https://host:port`, `unix:///path/of/socket`, or `unixs:///path/of/socket`
   * with TLS.
   */
  readonly endpoint: string;
  /** Returns the present IPv4 address for the host `CONTAINER_HOST` in the endpoint. */
  readonly findAddress?: ((signal: AbortSignal) => Promise<string>) | undefined;
  readonly tls?: EtcdTlsFiles;
  readonly auth?: EtcdAuth;
  /**
   * The time limit for a call, including the connection setup. Does not apply to snapshots and
   * HashKV.
   */
  readonly requestTimeoutMs: number;
}

export interface EtcdTlsFiles {
  readonly caFile: string;
  /** The client certificate, with `keyFile`. Required for etcd with `--client-cert-auth`. */
  readonly certFile?: string;
  readonly keyFile?: string;
  /** The expected name in the server certificate, if it differs from the host of the endpoint. */
  readonly serverName?: string;
}

export interface EtcdAuth {
  readonly user: string;
  /** Contains the password. One newline at the end is ignored. */
  readonly passwordFile: string;
}
