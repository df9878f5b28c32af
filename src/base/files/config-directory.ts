/** Has the configuration files of the agents on a host, and their recovery files. */
export const CONFIG_DIRECTORY = '/etc/etcd-lifeboat';
