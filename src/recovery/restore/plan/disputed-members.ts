import type { HostFacts } from '../../../formats/host-facts.ts';
import { disputeOfMember, disputeOfSnapshot, lastEntryIn } from '../../../formats/member-dispute.ts';
import { commandText } from '../../../formats/next-command.ts';
import type { PlanDecision } from '../../../formats/restore-plan.ts';
import type { SnapshotManifest } from '../../../formats/snapshot-manifest.ts';
import { memberOptions, planWith } from '../../../health/advice/commands.ts';

/** Says what it costs that a restore leaves out the data of a disputed member. */
export function disputedMemberWarnings(
  facts: readonly HostFacts[],
  chosen: SnapshotManifest,
  { without, discardCurrent }: Pick<PlanDecision, 'without' | 'discardCurrent'>,
): string[] {
  // The snapshot then has its own warning.
  if (disputeOfSnapshot(facts, chosen) !== undefined) return [];
  const options = { '--without': without.map(({ agent }) => agent), '--discard-current': discardCurrent };
  return facts.flatMap(({ agent, data }) => {
    const dispute = data && disputeOfMember(facts, data);
    if (data === undefined || dispute === undefined) return [];
    const index = chosen.clusterId === data.clusterId ? lastEntryIn(chosen) : undefined;
    const cost =
      index !== undefined && index >= data.lastIndex
        ? 'That costs no write: the snapshot has all entries of its log'
        : `That costs the writes that only it has: its log ends at entry ${data.lastIndex}${index === undefined ? '' : `, and the snapshot at ${index}`}`;
    const command = commandText(planWith({ ...options, ...memberOptions(agent, 'disputed data') }));
    return [
      `The restore does not use the database of ${agent}, which is disputed: ${dispute.found}. ${cost}. To restore that database anyway, run \`${command}\``,
    ];
  });
}
