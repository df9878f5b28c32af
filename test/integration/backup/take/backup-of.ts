import type { Catalog } from '../../../../src/backup/catalog/catalog.ts';
import { createBackup, type Backup, type BackupOptions } from '../../../../src/backup/take/take-snapshot.ts';
import { systemClock } from '../../../../src/base/time/clock.ts';
import { connectEtcd, type EtcdClient } from '../../../../src/etcd/client/client.ts';
import { reportsDefragmentation } from '../../../../src/etcd/client/http-pages/defragmentation.ts';
import { logApplier } from '../../../../src/host/temporary-etcd/apply-log.ts';
import { etcdBinary } from '../../../support/etcd/etcd-binaries.ts';
import type { RunningEtcd } from '../../../support/etcd/etcd-process.ts';
import { openTestCatalog } from '../../../support/open-catalog.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { bundledThread, testVerifier } from '../../../support/thread-programs.ts';

export interface TestBackup extends AsyncDisposable {
  readonly backup: Backup;
  readonly catalog: Catalog;
  readonly etcd: EtcdClient;
  readonly options: BackupOptions;
  readonly scratch: string;
}

/** A backup of one member into an empty catalog. */
export async function backupOf(
  member: Pick<RunningEtcd, 'endpoint' | 'name' | 'dataDir'>,
  {
    keep = 10,
    ...changes
  }: Partial<Omit<BackupOptions, 'settings'>> & {
    settings?: Partial<BackupOptions['settings']>;
    /** Number of snapshots to keep. */
    keep?: number;
  } = {},
): Promise<TestBackup> {
  const place = await openTestCatalog({ keep });
  const connection = { endpoint: member.endpoint, requestTimeoutMs: 3000 };
  const etcd = connectEtcd(connection);
  const options: BackupOptions = {
    catalog: place.catalog,
    etcd,
    verifier: testVerifier,
    applyLog: logApplier({
      launch: { etcdPath: etcdBinary('etcd'), searchPath: process.env['PATH'] ?? '' },
      threadProgram: bundledThread,
      stallMs: 30_000,
      clock: systemClock,
    }),
    threadProgram: bundledThread,
    isMemberRunning: () => Promise.resolve(true),
    reportsDefragmentation: (signal) => reportsDefragmentation(connection, signal),
    clock: systemClock,
    log: silentLog,
    ...changes,
    settings: {
      agent: 'host-a',
      memberName: member.name,
      dataDir: member.dataDir,
      stallMs: 20_000,
      compareHashUpToBytes: 1 << 30,
      ...changes.settings,
    },
  };
  return {
    backup: createBackup(options),
    catalog: place.catalog,
    etcd,
    options,
    scratch: place.scratch,
    [Symbol.asyncDispose]: async () => {
      etcd.close();
      await place[Symbol.asyncDispose]();
    },
  };
}
