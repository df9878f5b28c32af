import { instanceOf } from '../../host/discovery/systemd/unit-instance.ts';

/**
 * Returns the path of a new configuration file. The agent of the instance lifeboat@a.service reads
 * /etc/etcd-lifeboat/a.yaml.
 *
 * @param path - The path from `--config` or the default.
 */
export function configPathFor(path: string, etcdUnit: string | undefined): string {
  const instance = instanceOf(etcdUnit);
  return instance === undefined || path !== '/etc/etcd-lifeboat/config.yaml'
    ? path
    : `/etc/etcd-lifeboat/${instance}.yaml`;
}
