import { join } from 'node:path';
import { afterEach, expect, test, vi } from 'vitest';
import { databaseFacts } from '../../../../src/backup/catalog/verify/database-facts.ts';
import {
  refuseNewerSnapshot,
  versionOfSnapshot,
} from '../../../../src/recovery/restore/plan/plan-versions.ts';
import {
  isBuilt,
  pinnedReleases,
  programsOf,
  type EtcdRelease,
} from '../../../../tools/programs/etcd-releases.ts';
import { startEtcd } from '../../../support/etcd/etcd-process.ts';
import { startRestored } from '../../../support/etcd/restore-snapshot.ts';
import { sampleManifest } from '../../../support/sample-manifest.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';
import { testVerifier } from '../../../support/thread-programs.ts';

const NEVER = new AbortController().signal;
const releases = pinnedReleases();
const pairs = releases.flatMap((newer, index) => releases.slice(0, index).map((older) => ({ older, newer })));

afterEach(() => {
  vi.unstubAllEnvs();
});

function use(release: EtcdRelease): void {
  vi.stubEnv('LIFEBOAT_ETCD_BIN', programsOf(release));
}

test.for(pairs)(
  'a snapshot of etcd $newer.version is refused for etcd $older.version, and rightly if that etcd cannot start on it',
  async ({ older, newer }, { skip }) => {
    skip(!isBuilt(older) || !isBuilt(newer), 'needs both releases: npm run etcd:build');
    await using directory = await temporaryDirectory();
    const path = join(directory.path, 'snapshot.db');
    use(newer);
    {
      await using etcd = await startEtcd();
      await etcd.ctl('put', 'made by', newer.version);
      // The members agree on a version some time after the start.
      await expect
        .poll(
          async () => (await (await fetch(`${etcd.endpoint}/version`)).json()) as { etcdcluster: string },
          { timeout: 30_000 },
        )
        .toMatchObject({ etcdcluster: `${newer.minor}.0` });
      await etcd.ctl('snapshot', 'save', path);
    }
    const facts = databaseFacts(await testVerifier.readFacts(path, NEVER));
    expect(versionOfSnapshot(facts)).toBe(`${newer.minor}.0`);
    const manifest = sampleManifest(facts);
    const host = [{ agent: 'h1', etcdVersion: older.version }];
    const refused = (allowNewerSnapshot: boolean): void => {
      refuseNewerSnapshot({ allowNewerSnapshot }, manifest, host);
    };
    expect(() => {
      refused(false);
    }).toThrow(expect.objectContaining({ code: 'GUARD_NEWER_SNAPSHOT' }) as Error);

    use(older);
    const starts = await startRestored(path, { skipHashCheck: false }).then(
      async (etcd) => {
        const value = await etcd.ctl('get', 'made by', '--print-value-only');
        await etcd[Symbol.asyncDispose]();
        return value === newer.version;
      },
      () => false,
    );
    const allowed = ((): boolean => {
      try {
        refused(true);
        return true;
      } catch {
        return false;
      }
    })();
    expect(starts).toBe(allowed);
  },
);
