/** An access key of AWS, or of another server. */
export interface S3Credentials {
  readonly accessKeyId: string;
  readonly secretAccessKey: string;
  /** Only for temporary keys. */
  readonly sessionToken?: string;
}

/** A bucket of S3 or of a server with the same protocol. */
export interface S3Settings {
  readonly bucket: string;
  /** Prepended to all names, without a `/` at its end. */
  readonly prefix?: string;
  /** If unset, from AWS's environment variables and files. */
  readonly region?: string;
  /** If unset, AWS. */
  readonly endpoint?: string;
  /** `https://HOST/BUCKET` instead of `https://BUCKET.HOST`. */
  readonly pathStyle?: boolean;
  /** Certificates that sign the certificate of the server, instead of the well-known ones. */
  readonly caFile?: string;
  /** The URL of an HTTP proxy, or `none`. If unset, `proxyVariables` decide. */
  readonly proxy?: string;
  /** The values of `HTTP_PROXY`, `HTTPS_PROXY` and `NO_PROXY`. Empty if unset. */
  readonly proxyVariables?: { readonly http: string; readonly https: string; readonly noProxy: string };
  /** In the format of `~/.aws/credentials`. If unset, the AWS SDK searches for credentials. */
  readonly credentialsFile?: string;
  /** Used instead of `credentialsFile`. */
  readonly credentials?: S3Credentials;
  /** The server encrypts with this key of AWS KMS. */
  readonly kmsKeyId?: string;
}

/** Where the copies of a cluster are. Plain values, because a thread receives them. */
export type RemoteSettings = { readonly s3: S3Settings } | { readonly directory: { readonly path: string } };

/** Identifies a store: a URL or a path. */
export function locationOf(settings: RemoteSettings): string {
  if (!('s3' in settings)) return settings.directory.path;
  const { endpoint, bucket, prefix } = settings.s3;
  const path = prefix === undefined ? bucket : `${bucket}/${prefix}`;
  return endpoint === undefined ? `s3://${path}` : `${endpoint}/${path}`;
}
