import { dirname, join } from 'node:path';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { moveEntries, pathExists } from '../../../base/files/directories.ts';
import { renameDurably, syncDirectory, writeTextDurably } from '../../../base/files/durable-file.ts';
import { databaseIn } from '../../../etcd/data-directory/paths.ts';
import { isWalEntry } from '../../../etcd/wal/records/wal-entries.ts';
import { hasProcess } from '../../../host/supervisor/supervisor.ts';
import { actionOf } from '../operation/expected-cluster.ts';
import type { WalLayout } from '../operation/layout.ts';
import { STEP } from '../operation/step-names.ts';
import type { HostContext } from './host-context.ts';
import type { Step } from './step.ts';
import { requireStopped } from './stop.ts';

/**
 * Replaces the old data with the new data and starts etcd. The member directory and its WAL must
 * both be in place before the start. Without its own WAL, etcd 3.4 and 3.5 start under the old
 * cluster ID and replay old entries onto the restored data.
 */
export function commitSteps(context: HostContext): Step[] {
  const { wal } = context.layout;
  switch (actionOf(context.host)) {
    case 'swap': {
      const walSteps = wal === undefined ? [] : [setAsideWal(context, wal), installWal(context, wal)];
      return [setAsideMember(context), ...walSteps, installMember(context), start(context)];
    }
    case 'vacate':
      return [setAsideMember(context), ...(wal === undefined ? [] : [setAsideWal(context, wal)])];
    case 'keep':
      return [];
  }
}

function setAsideMember(context: HostContext): Step {
  const { layout, host } = context;
  // An etcd that fails without data leaves `member/snap/db`, also between the plan and the hold.
  const isInTheWay = async (): Promise<boolean> =>
    host.found !== 'absent' || ((await pathExists(layout.member)) && (await pathExists(layout.stagedMember)));
  return {
    name: 'set-aside-member',
    isDone: async () => (await pathExists(layout.setAsideMember)) || !(await isInTheWay()),
    run: async (signal) => {
      await requireStopped(context, signal);
      await renameDurably(layout.member, layout.setAsideMember);
    },
    syncEffect: () => syncDirectory(layout.dataDir),
  };
}

function installMember(context: HostContext): Step {
  const { layout } = context;
  return {
    name: 'install-member',
    isDone: async () => !(await pathExists(layout.stagedMember)) && (await pathExists(layout.member)),
    run: async (signal) => {
      await requireStopped(context, signal);
      if (await pathExists(layout.member)) {
        throw new AgentError(
          'RESTORE_STEP_FAILED',
          `${layout.member} exists again, although the old data was set aside`,
        );
      }
      await renameDurably(layout.stagedMember, layout.member);
    },
    syncEffect: async () => {
      await syncDirectory(layout.dataDir);
      await syncDirectory(dirname(layout.stagedMember));
    },
  };
}

/**
 * Returns the path of the file that marks a completed move. The file names in the WAL directory do
 * not show it.
 */
export function walMark(
  wal: WalLayout,
  name: 'set-aside' | 'installed' | 'withdrawn' | 'reinstated',
): string {
  return join(wal.staging, `${name}.done`);
}

function setAsideWal(context: HostContext, wal: WalLayout): Step {
  return {
    name: 'set-aside-wal',
    isDone: () => pathExists(walMark(wal, 'set-aside')),
    run: async (signal) => {
      await requireStopped(context, signal);
      await moveEntries(wal.dir, wal.setAside, isWalEntry);
      await writeTextDurably(walMark(wal, 'set-aside'), '');
    },
    syncEffect: () => syncDirectory(wal.staging),
  };
}

function installWal(context: HostContext, wal: WalLayout): Step {
  return {
    name: 'install-wal',
    isDone: () => pathExists(walMark(wal, 'installed')),
    run: async (signal) => {
      await requireStopped(context, signal);
      await moveEntries(wal.staged, wal.dir, () => true);
      await writeTextDurably(walMark(wal, 'installed'), '');
    },
    syncEffect: () => syncDirectory(wal.staging),
  };
}

/** Starts etcd while the hold stays in place. Refuses if the data directory has no database. */
export function start(context: HostContext): Step {
  const { supervisor, layout } = context;
  return {
    name: STEP.start,
    alwaysRecheck: true,
    isDone: async (signal) => hasProcess(await supervisor.state(signal)),
    run: async (signal) => {
      if (!(await pathExists(databaseIn(layout.member)))) {
        throw new AgentError(
          'RESTORE_STEP_FAILED',
          `etcd was not started, because ${layout.member} has no database (snap/db)`,
        );
      }
      await supervisor.start(signal);
    },
  };
}
