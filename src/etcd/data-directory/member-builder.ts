import { runInThread, type ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { BuiltMember, MemberToBuild } from './build-member.ts';
import type { MembershipToKeep } from './keep-membership.ts';

/** Runs `buildMember` in a worker thread, so that the event loop stays responsive. */
export type BuildMember = (member: MemberToBuild, signal: AbortSignal) => Promise<BuiltMember>;

/** An abort ends the thread at any point. The same call can then complete the work. */
export function memberBuilder(program: ThreadProgram): BuildMember {
  return async (member, signal) => {
    const job = { job: 'build-member', params: member, isUrgent: true };
    return (await runInThread(program, job, { signal })) as BuiltMember;
  };
}

/** Runs `keepMembership` in a worker thread. */
export type KeepMembership = (membership: MembershipToKeep, signal: AbortSignal) => Promise<void>;

export function membershipKeeper(program: ThreadProgram): KeepMembership {
  return async (membership, signal) => {
    await runInThread(program, { job: 'keep-membership', params: membership, isUrgent: true }, { signal });
  };
}

/** Runs `readDowngrade` on a database file in a worker thread. */
export async function readDowngradeOf(
  program: ThreadProgram,
  path: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  const job = { job: 'read-downgrade', params: { path }, isUrgent: true };
  return (await runInThread(program, job, { signal })) as string | undefined;
}
