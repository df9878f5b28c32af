import { join } from 'node:path';
import { execa } from 'execa';
import { freePorts } from '../../support/free-port.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { until } from '../../support/until.ts';
import { base64, Gateway } from '../gateway.ts';
import { readState } from './read-state.ts';
import { runRestoreTool } from './releases.ts';
import type { State } from './write-record.ts';

/** Restores a snapshot with the tool of an etcd, and reads it from that etcd. */
export async function readSnapshot(etcd: string, path: string, hasTrailer: boolean): Promise<State> {
  await using directory = await temporaryDirectory();
  const [url = '', peerUrl = ''] = (await freePorts(2)).map((port) => `http://127.0.0.1:${port}`);
  const member = [
    ...['--name', 'm1', '--data-dir', join(directory.path, 'etcd')],
    ...['--initial-cluster', `m1=${peerUrl}`, '--initial-advertise-peer-urls', peerUrl],
  ];
  await runRestoreTool(etcd, path, hasTrailer ? member : [...member, '--skip-hash-check']);
  const flags = [
    ...['--listen-client-urls', url, '--advertise-client-urls', url, '--listen-peer-urls', peerUrl],
    ...['--heartbeat-interval', '20', '--election-timeout', '200', '--unsafe-no-fsync'],
  ];
  const child = execa(etcd, [...member, ...flags], { reject: false });
  try {
    const gateway = new Gateway(undefined);
    await until('etcd serves the snapshot', async () => {
      if (child.exitCode === null) await gateway.call(url, 'kv/range', { key: base64('/') });
      return true;
    });
    if (child.exitCode !== null) throw new Error(`etcd does not start on ${path}: ${(await child).stderr}`);
    return await readState(gateway, url);
  } finally {
    child.kill('SIGKILL');
    await child;
  }
}
