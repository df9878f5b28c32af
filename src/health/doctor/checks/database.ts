import { shellWord } from '../../../base/text/shell-word.ts';
import type { EtcdAccess } from '../../../formats/status/host-vitals.ts';
import { certificateFlags } from '../../advice/commands/etcdctl-command.ts';
import { ok, warn, type Check } from './check.ts';

/** Checks that etcd has no keys of the v2 API, because snapshots do not contain them. */
export function checkV2Keys(holdsV2Keys: boolean, access: EtcdAccess): Check {
  const id = 'etcd.v2keys';
  if (!holdsV2Keys) return ok(id, 'etcd has no keys of the v2 API');
  const curl = ['curl', ...certificateFlags(access), `${access.endpoint}/v2/keys/?recursive=true`];
  return warn(
    id,
    'etcd has keys of the v2 API. No snapshot contains them, and a restored cluster does not have them',
    `Save them: \`${curl.map(shellWord).join(' ')} > v2-keys.json\`. Then move their clients to the v3 API: see docs/operations.md.`,
  );
}
