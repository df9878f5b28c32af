import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { etcdBinary } from '../../test/support/etcd/etcd-binaries.ts';
import { LIFEBOAT, type LabCluster } from '../../test/support/lab-cluster.ts';
import type { Output } from './output.ts';

interface Place {
  readonly directory: string;
  /** The process that stops the cluster when it receives SIGTERM. */
  readonly stopPid: number;
}

/** Prints how to use and how to stop the cluster that keeps running. */
export async function describeKeptCluster(
  lab: LabCluster,
  { directory, stopPid }: Place,
  output: Output,
): Promise<void> {
  const host = lab.host(0);
  const environment = join(directory, 'env');
  const endpoints = lab.hosts.map(({ clientUrl }) => clientUrl).join(',');
  await writeFile(
    environment,
    [
      `export LIFEBOAT_SOCKET='${host.socket}' LIFEBOAT_CONFIG='${host.configFile}' ETCDCTL_ENDPOINTS='${endpoints}'`,
      `lifeboat() { '${process.execPath}' '${LIFEBOAT}' "$@"; }`,
      `etcdctl() { '${etcdBinary('etcdctl')}' "$@"; }`,
      '',
    ].join('\n'),
  );
  output.line('\nThe cluster keeps running for one day.');
  output.line(`Web page:     ${host.monitoringUrl}/`);
  output.line(`Use it in sh: . ${environment}`);
  output.line(`Remove it:    kill ${stopPid}`);
}
