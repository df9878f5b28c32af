import { historyIdOf, type EndedHistory } from '../../../formats/cluster/history.ts';
import { commandText, type NextOptions } from '../../../formats/status/next-command.ts';
import { mergeEnded } from '../../history/ended-histories.ts';
import { planWith } from '../commands/commands.ts';
import { agentsOf, type KnownProblem, type ReportingHost } from './problem-facts.ts';

export const ACCEPT_HISTORY_COMMAND = commandText({ name: 'history accept' });

/** For example `history 0123456789ab, which ended at revision 17 (seen at …)`. */
export function endedText(ended: EndedHistory): string {
  const seen = `${ended.replacedAt.slice(0, 19)}Z`;
  return `history ${historyIdOf(ended)}, which ended at revision ${ended.revision} (seen at ${seen})`;
}

export function fromEndedText(ended: EndedHistory): string {
  return `This data is from ${endedText(ended)}.`;
}

/** Returns the options that restore the end of a history over the cluster that serves. */
export function historyOptions(ended: EndedHistory): NextOptions {
  return {
    '--history': historyIdOf(ended),
    '--discard-current': true,
    '--allow-foreign': ended.clusterId !== ended.nextClusterId,
  };
}

/** Sorts the history with the most writes first. The order only proposes: the operator chooses. */
export function longestFirst(ended: readonly EndedHistory[]): EndedHistory[] {
  return ended.toSorted((a, b) => b.revision - a.revision);
}

export function historyProblems(hosts: readonly ReportingHost[]): KnownProblem[] {
  const reporting = hosts.filter(({ openHistories = [] }) => openHistories.length > 0);
  const ended = longestFirst(mergeEnded(...reporting.map(({ openHistories = [] }) => openHistories)));
  if (ended.length === 0) return [];
  const restores = ended.map((each) => ({
    what: `To bring back history ${historyIdOf(each)}, plan its restore. This changes nothing yet`,
    command: commandText(planWith(historyOptions(each))),
  }));
  const causes =
    "etcd's restore tool, `--force-new-cluster`, a start on empty disks and a disk that is put back do that";
  return [
    {
      id: 'history-ended',
      severity: 'critical',
      title: 'The data of the cluster was replaced without lifeboat',
      found: `The cluster does not continue ${ended.map(endedText).join(', or ')}. ${causes}`,
      hosts: agentsOf(reporting),
      steps: [
        ...restores,
        {
          what: 'To keep the present data instead, accept it. This deletes no snapshot',
          command: ACCEPT_HISTORY_COMMAND,
        },
      ],
    },
  ];
}
