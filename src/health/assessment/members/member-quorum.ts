import type { MemberQuorum } from '../../../formats/cluster/running-member.ts';

/** The result of asking one member. `hasQuorum` is missing if the member could not be asked. */
interface AskedMember {
  readonly hasQuorum?: boolean | undefined;
}

/** Interprets the response of one member. This is the only place that reads `hasQuorum`. */
export function quorumOfMember(asked: AskedMember | undefined): MemberQuorum {
  if (asked?.hasQuorum === undefined) return 'unknown';
  return asked.hasQuorum ? 'yes' : 'no';
}
