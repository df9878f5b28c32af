import { AgentError } from '../../base/errors/agent-error.ts';
import { majorityOf } from '../../base/majority.ts';
import type { MemberSeen } from '../../formats/recovery/host-facts.ts';
import { isAtLeast, parseRelease } from '../../host/discovery/programs/etcd-release.ts';

/** A member that can be asked to add this host. */
export interface AddingMember {
  readonly version: string;
  /** The members that it reaches, itself included. */
  readonly connectedIds: readonly string[];
  /** Its `--strict-reconfig-check`. Default: on, as in etcd. */
  readonly isStrict?: boolean | undefined;
}

/**
 * Verifies that one of the members would add this host, also as a learner (etcd:
 * server/etcdserver/server.go, mayAddMember). etcd removes a member that is down more readily. Pure.
 *
 * @param voters - The voting members that stay.
 * @throws {AgentError} `MEMBER_VOTER_DOWN`
 */
export function requireAddingMember(voters: readonly MemberSeen[], members: readonly AddingMember[]): void {
  if (members.some(({ isStrict }) => isStrict === false)) return;
  const refusals = members.map(({ version, connectedIds }) => {
    const down = voters.filter(({ id }) => !connectedIds.includes(id));
    const needed =
      needsAllVoters(version) || voters.length === 1 ? voters.length : majorityOf(voters.length + 1);
    return { version, down, needed, missing: needed - (voters.length - down.length) };
  });
  const [best] = refusals.sort((a, b) => a.missing - b.missing);
  if (best === undefined || best.missing <= 0) return;
  const names = best.down.map(({ id, name }) => `${name || id} (\`etcdctl member remove ${id}\`)`);
  throw new AgentError(
    'MEMBER_VOTER_DOWN',
    `etcd ${best.version} adds this host only while ${best.needed} of the ${voters.length} other voting members run. Down: ${names.join(', ')}`,
  );
}

/** Since 3.5.30 and 3.6.11, a majority of the enlarged cluster is enough. */
function needsAllVoters(version: string): boolean {
  const release = parseRelease(version);
  if (release === undefined || !isAtLeast(release, 3, 5)) return true;
  return !isAtLeast(release, 3, 7) && release.patch < (release.minor === 5 ? 30 : 11);
}
