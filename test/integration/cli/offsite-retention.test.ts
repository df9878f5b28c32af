import { readFile, writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { offsiteHandlers } from '../../../src/agent/control/offsite-handlers.ts';
import type { AgentParts } from '../../../src/agent/parts/agent-parts.ts';
import { markExpired } from '../../../src/backup/offsite/retention/mark-expired.ts';
import { listLiveCopies } from '../../../src/backup/offsite/stored-copies/list-copies.ts';
import type { S3Credentials, S3Settings } from '../../../src/backup/stores/remote/remote-settings.ts';
import { systemClock } from '../../../src/base/time/clock.ts';
import { AuditLog } from '../../../src/host/audit/audit-log.ts';
import { typed } from '../../support/command-line.ts';
import { startControlAgent } from '../../support/control-agent.ts';
import { silentLog } from '../../support/silent-log.ts';
import { openClaim } from '../../support/stores/offsite-host.ts';
import { whyNoS3Server } from '../../support/stores/s3-server.ts';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import {
  ageFiles,
  idOf,
  KEEP_ONE,
  openCalls,
  openTestStore,
  storeFourCopies,
} from '../backup/offsite/signed-copies.ts';

const noServer = whyNoS3Server();

test.skipIf(noServer !== undefined)(
  `prune removes copies with the credentials of the operator, who can pin them before ${noServer ?? ''}`,
  async () => {
    await using store = await openTestStore('S3');
    await using state = await temporaryDirectory();
    const root = 's3' in store.settings ? store.settings.s3 : ({ bucket: '' } satisfies S3Settings);
    await storeFourCopies(store.openHost('h1'));
    const bucket = 'arn:aws:s3:::etcd-backups';
    const allowed = ['s3:ListBucket', 's3:GetObject', 's3:PutObject'];
    const statement = { Effect: 'Allow', Action: allowed, Resource: [bucket, `${bucket}/*`] };
    const credentialsFile = (await store.server?.addUser('agent', [statement])) ?? '';
    const openStore = (credentials?: S3Credentials) =>
      openCalls({ s3: { ...root, credentialsFile, ...(credentials === undefined ? {} : { credentials }) } });
    const context = { ...store.openHost('h1'), ...(await openClaim()), recipients: [], store: openStore() };
    const { signal } = new AbortController();
    const live = await listLiveCopies(context, signal);
    await markExpired({ ...context, log: silentLog }, { keep: KEEP_ONE, listed: live }, signal);
    const leftover = `snapshots/${idOf(4)}/${'0'.repeat(16)}.db.zst`;
    await writeFile(join(store.files, leftover), 'of an upload that another host won');
    await ageFiles(store, 49);
    const audit = await AuditLog.open({ stateDir: state.path, clock: systemClock, log: silentLog });
    // The handlers of these commands use no other parts of an agent.
    const offsite = { context, openStore, keep: KEEP_ONE };
    const parts = { audit, offsite, log: silentLog } as unknown as AgentParts;
    await using agent = await startControlAgent(offsiteHandlers(parts));
    const lifeboat = (args: readonly string[]) => typed(['--socket', agent.socketPath, 'snapshot', ...args]);

    const pinned = await lifeboat(['pin', idOf(3), '--offsite', '--reason', 'before the upgrade']);
    expect(pinned).toMatchObject({ exitCode: 0, stdout: `pinned ${idOf(3)}\n` });
    const listed = await lifeboat(['list', '--offsite']);
    expect(listed.stdout).toMatch(/0a1b23 .*\s+pinned: before the upgrade\n/);
    expect(listed.stdout).toMatch(/0a1b21 .*\s+expired\n/);
    const refused = await lifeboat(['prune', '--offsite']);
    expect(refused.stderr).toContain('error REMOTE_REMOVAL_REFUSED');
    const shown = await lifeboat(['prune', '--offsite', '--dry-run']);
    expect(shown.stdout).toMatch(/0a1b21 .* remove +no rule keeps it\n/);
    expect(shown.stdout).toContain('would remove 1 of 4 snapshots, 1000 B');
    expect(shown.stdout).toContain(`would remove ${leftover}, which belongs to no copy`);

    const operator = ['--credentials-file', root.credentialsFile ?? ''];
    const pruned = await lifeboat(['prune', '--offsite', ...operator]);
    expect(pruned.stdout).toContain('removed 1 of 4 snapshots');
    expect(pruned.stdout).toContain(`removed ${leftover}, which belongs to no copy`);
    await lifeboat(['unpin', idOf(3), '--offsite', ...operator]);
    expect((await lifeboat(['list', '--offsite'])).stdout).not.toContain('pinned');
    expect(await readFile(join(state.path, 'audit.jsonl'), 'utf8')).not.toContain('test-secret');
    await audit.close();
  },
);
