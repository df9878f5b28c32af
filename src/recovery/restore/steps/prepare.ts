import type { Stats } from 'node:fs';
import { lchown, mkdir, stat, writeFile } from 'node:fs/promises';
import { dirname } from 'node:path';
import { findLoginProblem } from '../../../backup/catalog/verify/find-login-problem.ts';
import { AgentError, asAgentError } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import {
  readTextIfPresent,
  removeDurably,
  syncDirectory,
  writeTextDurably,
} from '../../../base/files/durable-file.ts';
import type { OnStepBytes } from '../../../base/tasks/repeatable-step.ts';
import { adoptTree, parseOwner } from '../../../etcd/data-directory/ownership.ts';
import { databaseIn, snapDirIn } from '../../../etcd/data-directory/paths.ts';
import { expectedRevision } from '../operation/expected-cluster.ts';
import { newClusterOf } from '../operation/expected-identity.ts';
import { openStaging, stagingRootsOf } from '../operation/layout.ts';
import type { HostContext, RestoringHost } from './host-context.ts';
import type { Step } from './step.ts';

/**
 * Prepares the new data while the old etcd still runs. Removing the staging directories undoes all
 * of it.
 */
export function prepareSteps(context: RestoringHost): Step[] {
  return [
    makeDataDir(context),
    fetchSnapshot(context),
    verifySnapshot(context),
    verifyLogin(context),
    ...(runsTestRestore(context) ? [testRestoreStep(context)] : []),
    stage(context),
  ];
}

export function makeDataDir({ host, layout, settings }: HostContext): Step {
  return {
    name: 'make-data-dir',
    isDone: () => pathExists(layout.staging),
    run: async () => {
      const isNew = !(await pathExists(layout.dataDir));
      await mkdir(layout.dataDir, { recursive: true, mode: 0o700 });
      if (isNew) {
        const parent = await stat(dirname(layout.dataDir));
        const owner =
          settings.newDataDirOwner === undefined ? parent : await parseOwner(settings.newDataDirOwner);
        await lchown(layout.dataDir, owner.uid, owner.gid);
      }
      if (host.walDir !== undefined) await mkdir(host.walDir, { recursive: true, mode: 0o700 });
      for (const root of stagingRootsOf(layout)) await mkdir(root, { recursive: true, mode: 0o700 });
      await openStaging(layout);
      await mkdir(layout.staging, { recursive: true, mode: 0o700 });
      if (isNew) await writeFile(`${layout.staging}/made-data-dir`, '');
      if (layout.wal !== undefined) await mkdir(layout.wal.staging, { recursive: true, mode: 0o700 });
      await syncDirectory(layout.dataDir);
    },
  };
}

/** The staging uses a received file up. If it was interrupted after that, the snapshot is fetched again. */
function fetchSnapshot(context: RestoringHost): Step {
  const { snapshot } = context;
  return {
    name: 'fetch-snapshot',
    alwaysRecheck: true,
    isDone: async () => (await isStaged(context)) || (await snapshot.locate()) !== undefined,
    run: (signal, onBytes) => snapshot.fetch(signal, onBytes),
  };
}

/**
 * Verifies a received file again after each start of the agent, because the file may have changed.
 * Not needed once staged.
 */
function verifySnapshot(context: RestoringHost): Step {
  const { snapshot } = context;
  let verified = false;
  return {
    name: 'verify-snapshot',
    alwaysRecheck: true,
    isDone: async () => verified || (await isStaged(context)),
    run: async (signal, onBytes) => {
      await snapshot.verify(signal, onBytes);
      verified = true;
    },
  };
}

/**
 * Checks that this agent can log in to the restored etcd, which has the users of the snapshot.
 * Otherwise the acceptance gate would fail after the stop.
 */
function verifyLogin(context: RestoringHost): Step {
  const { snapshot, plan, verifier, settings, log } = context;
  let verified = plan.decided.snapshot.authEnabled === false;
  return {
    name: 'verify-login',
    isDone: async () => verified || (await isStaged(context)),
    run: async (signal) => {
      using _held = snapshot.use();
      const path = await snapshot.locate();
      const { id } = plan.decided.snapshot;
      if (path === undefined) throw new AgentError('SNAPSHOT_UNKNOWN', `snapshot ${id} is missing`);
      const data = { verifier, path, name: `snapshot ${id}`, log };
      const problem = await findLoginProblem(data, settings.login, signal).catch(async (error: unknown) => {
        if (asAgentError(error).code === 'SNAPSHOT_DAMAGED') await snapshot.findDamage(signal);
        throw error;
      });
      if (problem !== undefined) throw problem;
      verified = true;
    },
  };
}

function runsTestRestore({ plan, host }: RestoringHost): boolean {
  const { testRestore } = plan.decided;
  return testRestore?.action === 'run' && testRestore.agent === host.agent;
}

/** Runs before the staging, so that the disk never holds both copies. The old etcd still runs. */
function testRestoreStep({ testRestore, snapshot, host }: RestoringHost): Step {
  return {
    name: 'test-restore',
    isDone: async () => (await testRestore?.isDone()) === true,
    run: async (signal, onBytes) => {
      if (testRestore === undefined) {
        throw new AgentError(
          'TEST_RESTORE_UNAVAILABLE',
          `${host.agent} has no etcd binary for the test restore`,
        );
      }
      using _held = snapshot.use();
      await testRestore.run(signal, onBytes);
    },
  };
}

function stage(context: RestoringHost): Step {
  const { plan, layout } = context;
  return {
    name: 'stage',
    isDone: () => isStaged(context),
    run: async (signal, onBytes) => {
      await removeDurably(layout.stagedDataDir);
      if (layout.wal !== undefined) await removeDurably(layout.wal.staged);
      await restoreIntoStaging(context, signal, onBytes);
      await adoptStaged(context);
      await writeTextDurably(layout.stagedMarker, plan.hash);
    },
  };
}

async function isStaged({ plan, layout }: RestoringHost): Promise<boolean> {
  return (await readTextIfPresent(layout.stagedMarker)) === plan.hash;
}

/** Creates the new data directory from the snapshot, and checks the facts in its database. */
async function restoreIntoStaging(
  { plan, host, layout, snapshot, buildMember }: RestoringHost,
  signal: AbortSignal,
  onBytes: OnStepBytes,
): Promise<void> {
  const { revisions, clusterToken, hosts } = plan.decided;
  const snapDir = snapDirIn(layout.stagedMember);
  await mkdir(snapDir, { recursive: true, mode: 0o700 });
  using _held = snapshot.use();
  await snapshot.place(databaseIn(layout.stagedMember), signal, onBytes);
  const facts = await buildMember(
    {
      dataDir: layout.stagedDataDir,
      walDir: layout.wal?.staged,
      name: host.memberName,
      cluster: newClusterOf({ clusterToken, hosts }),
      raiseRevisionTo: revisions?.action === 'bump' ? revisions.to : undefined,
    },
    signal,
  );
  const expected = expectedRevision(plan.decided);
  if (facts.revision === expected) return;
  throw new AgentError(
    'SNAPSHOT_DAMAGED',
    `the restored database is at revision ${facts.revision}, expected ${expected} (revision of the snapshot: ${plan.decided.snapshot.revision})`,
  );
}

async function adoptStaged({ layout, settings }: RestoringHost): Promise<void> {
  const hasMember = await pathExists(layout.member);
  const model = await stat(hasMember ? layout.member : layout.dataDir);
  // A volume often belongs to root, and lets the user of its container write.
  const ownerLike = async (found: Stats): Promise<{ uid: number; gid: number }> =>
    found.uid === 0 && settings.newDataDirOwner !== undefined && process.geteuid?.() === 0
      ? await parseOwner(settings.newDataDirOwner)
      : found;
  await adoptTree(
    layout.stagedMember,
    hasMember ? model : await ownerLike(model),
    hasMember ? model.mode & 0o7777 : model.mode & 0o7750,
  );
  if (layout.wal !== undefined) {
    const walModel = await stat(layout.wal.dir);
    await adoptTree(layout.wal.staged, await ownerLike(walModel), walModel.mode & 0o7777);
    await syncDirectory(layout.wal.staging);
  }
  await syncDirectory(layout.stagedDataDir);
}
