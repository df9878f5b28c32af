import { pathExists } from '../../base/files/directories.ts';
import { localIdentity } from '../../etcd/data-directory/local-identity.ts';
import { databaseIn, type DataDirectories } from '../../etcd/data-directory/paths.ts';
import type { HostRelease } from '../../formats/host-release.ts';
import { isUndo } from '../../formats/restore-plan.ts';
import { layoutOf } from '../restore/layout.ts';
import type { FoundData } from './decide-release.ts';
import type { FoundSubject } from './find-subject.ts';

type Left = HostRelease['left'][number];

/**
 * Finds the data of an operation on this host. Needs no journal, because the names of the
 * directories contain the ID of the operation. Read-only.
 */
export async function findData(
  directories: DataDirectories,
  { operation, plan, left: earlier = [] }: Pick<FoundSubject, 'operation' | 'plan' | 'left'>,
  signal: AbortSignal,
): Promise<FoundData> {
  const layout = layoutOf(directories, plan?.decided ?? { operation });
  const known = [...ownPaths(directories, operation), ...undonePaths(directories, plan)];
  const more = earlier.filter(({ path }) => !known.some((one) => one.path === path));
  const left: Left[] = [];
  for (const one of [...known, ...more]) if (await pathExists(one.path)) left.push(one);
  const isComplete = await pathExists(databaseIn(layout.member));
  return {
    path: layout.member,
    isComplete,
    identity: isComplete ? await localIdentity(directories, signal) : undefined,
    isSetAside: await pathExists(layout.setAsideMember),
    isInstalled: (await pathExists(layout.stagedMarker)) && !(await pathExists(layout.stagedMember)),
    left,
  };
}

function ownPaths(directories: DataDirectories, operation: string): Left[] {
  const { setAsideMember, withdrawnMember, staging, wal } = layoutOf(directories, { operation });
  const wals = wal === undefined ? [] : [wal];
  return [
    { path: setAsideMember, holds: 'before' },
    { path: withdrawnMember, holds: 'new' },
    { path: staging, holds: 'staged' },
    ...wals.map(({ setAside }) => ({ path: setAside, holds: 'before' }) as const),
    ...wals.map(({ withdrawn }) => ({ path: withdrawn, holds: 'new' }) as const),
    ...wals.map((one) => ({ path: one.staging, holds: 'staged' }) as const),
  ];
}

/** Returns where an undo takes its data from. */
function undonePaths(directories: DataDirectories, plan: FoundSubject['plan']): Left[] {
  if (plan === undefined || !isUndo(plan)) return [];
  const { stagedMember, wal } = layoutOf(directories, plan.decided);
  const paths = [stagedMember, ...(wal === undefined ? [] : [wal.staged])];
  return paths.map((path) => ({ path, holds: 'returned' }));
}
