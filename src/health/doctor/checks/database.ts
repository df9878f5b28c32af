import { formatBytes } from '../../../base/units.ts';
import { fail, ok, warn, type Check } from './check.ts';

/** etcd stops accepting writes at the whole quota. */
const NEARLY_FULL = 0.8;

/** How the operator's commands reach the member. */
export interface EtcdAccess {
  readonly endpoint: string;
  readonly tls?: { readonly caFile: string; readonly certFile?: string; readonly keyFile?: string };
}

/** Checks the size of the database against etcd's quota, `--quota-backend-bytes`. */
export function checkQuota(database: {
  readonly sizeBytes: number;
  /** `undefined` if etcd has no quota. */
  readonly quotaBytes: number | undefined;
  readonly access: EtcdAccess;
}): Check {
  const id = 'etcd.quota';
  const { sizeBytes, quotaBytes, access } = database;
  if (quotaBytes === undefined) return ok(id, `the database has ${formatBytes(sizeBytes)}, without a quota`);
  const found = `the database has ${formatBytes(sizeBytes)}, the quota is ${formatBytes(quotaBytes)}`;
  const etcdctl = `etcdctl --endpoints ${access.endpoint}${certificateFlags(access)}`;
  const hint = `Free space in the database: \`${etcdctl} defrag\`. If that is not enough, start etcd with a larger \`--quota-backend-bytes\`.`;
  if (sizeBytes >= quotaBytes) {
    return fail(
      id,
      `${found}. etcd refuses writes, also after a restore`,
      `${hint} Then run \`${etcdctl} alarm disarm\`.`,
    );
  }
  return sizeBytes >= NEARLY_FULL * quotaBytes
    ? warn(id, `${found}. etcd will refuse writes when it is full`, hint)
    : ok(id, found);
}

/** Checks that etcd has no keys of the v2 API, because snapshots do not contain them. */
export function checkV2Keys(holdsV2Keys: boolean, access: EtcdAccess): Check {
  const id = 'etcd.v2keys';
  if (!holdsV2Keys) return ok(id, 'etcd has no keys of the v2 API');
  return warn(
    id,
    'etcd has keys of the v2 API. No snapshot contains them, and a restored cluster does not have them',
    `Save them: \`curl${certificateFlags(access)} '${access.endpoint}/v2/keys/?recursive=true' > v2-keys.json\`. Then move their clients to the v3 API: see docs/operations.md.`,
  );
}

/** curl and etcdctl have the same flags for certificates. */
function certificateFlags({ tls }: EtcdAccess): string {
  const files = [
    ['cacert', tls?.caFile],
    ['cert', tls?.certFile],
    ['key', tls?.keyFile],
  ] as const;
  return files.map(([flag, file]) => (file === undefined ? '' : ` --${flag} ${file}`)).join('');
}
