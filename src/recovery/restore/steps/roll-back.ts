import { rmdir } from 'node:fs/promises';
import { moveEntries, pathExists } from '../../../base/files/directories.ts';
import { renameDurably, syncDirectory, writeTextDurably } from '../../../base/files/durable-file.ts';
import { isWalEntry } from '../../../etcd/wal/records/wal-entries.ts';
import { actionOf } from '../operation/expected-cluster.ts';
import type { WalLayout } from '../operation/layout.ts';
import type { HostContext } from './host-context.ts';
import { returnToFoundState } from './release-host.ts';
import { removeStaging } from './remove-staging.ts';
import type { Step } from './step.ts';
import { finishStop, hold, requireStopped, stop } from './stop.ts';
import { walMark } from './swap.ts';

/**
 * Ends an operation before any data was swapped. Removes the staging directories and returns etcd
 * to its found state.
 */
export function abortSteps(context: HostContext): Step[] {
  return [finishStop(context), ...returnToFoundState(context), ...removeStaging(context)];
}

/** Stops the new etcd. All hosts do this before any host starts its old etcd again. */
export function rollbackStopSteps(context: HostContext): Step[] {
  return [hold(context), stop(context)];
}

/** Swaps the old data back in. Sets the new data aside, because it can contain new writes. */
export function rollbackSteps(context: HostContext): Step[] {
  return [...moveBackSteps(context), ...returnToFoundState(context), ...removeStaging(context)];
}

function moveBackSteps(context: HostContext): Step[] {
  const { wal } = context.layout;
  switch (actionOf(context.host)) {
    case 'swap': {
      const walSteps = wal === undefined ? [] : [withdrawWal(context, wal), reinstateWal(context, wal)];
      return [withdrawMember(context), ...walSteps, reinstateMember(context)];
    }
    case 'vacate':
      return [...(wal === undefined ? [] : [reinstateWal(context, wal)]), reinstateMember(context)];
    case 'keep':
      return [];
  }
}

/**
 * Whether the new member directory was swapped in. A missing staged member is not enough: the
 * staged member of an undo is set-aside data, which the operator may have removed. So the old
 * member must also be set aside, unless the host had none.
 */
async function wasInstalled({ layout, host }: HostContext): Promise<boolean> {
  return (
    (await pathExists(layout.stagedMarker)) &&
    !(await pathExists(layout.stagedMember)) &&
    (await pathExists(layout.member)) &&
    (host.found === 'absent' || (await pathExists(layout.setAsideMember)))
  );
}

function withdrawMember(context: HostContext): Step {
  const { layout } = context;
  return {
    name: 'withdraw-member',
    isDone: async () => (await pathExists(layout.withdrawnMember)) || !(await wasInstalled(context)),
    run: async (signal) => {
      await requireStopped(context, signal);
      await renameDurably(layout.member, layout.withdrawnMember);
    },
    syncEffect: () => syncDirectory(layout.dataDir),
  };
}

function reinstateMember(context: HostContext): Step {
  const { layout } = context;
  return {
    name: 'reinstate-member',
    isDone: async () => !(await pathExists(layout.setAsideMember)),
    run: async (signal) => {
      await requireStopped(context, signal);
      await renameDurably(layout.setAsideMember, layout.member);
    },
    syncEffect: () => syncDirectory(layout.dataDir),
  };
}

function withdrawWal(context: HostContext, wal: WalLayout): Step {
  return {
    name: 'withdraw-wal',
    isDone: async () =>
      !(await pathExists(walMark(wal, 'set-aside'))) || (await pathExists(walMark(wal, 'withdrawn'))),
    run: async (signal) => {
      await requireStopped(context, signal);
      await moveEntries(wal.dir, wal.withdrawn, isWalEntry);
      await writeTextDurably(walMark(wal, 'withdrawn'), '');
    },
    syncEffect: () => syncDirectory(wal.staging),
  };
}

function reinstateWal(context: HostContext, wal: WalLayout): Step {
  return {
    name: 'reinstate-wal',
    isDone: async () => !(await pathExists(wal.setAside)),
    run: async (signal) => {
      await requireStopped(context, signal);
      await moveEntries(wal.setAside, wal.dir, () => true);
      await rmdir(wal.setAside);
    },
    syncEffect: () => syncDirectory(wal.dir),
  };
}
