import { commandText } from '../../../formats/status/next-command.ts';
import { TAKE_OVER_STORE_COMMAND } from '../commands/commands.ts';
import { agentsOf, type KnownProblem, type ReportingHost } from './problem-facts.ts';

type Hosts = readonly Pick<ReportingHost, 'agent' | 'offsite'>[];

/** Returns the problems with the right to write to the off-site store. Pure. */
export function offsiteProblems(hosts: Hosts): KnownProblem[] {
  return [...readOnlyStore(hosts), ...sharedStore(hosts)];
}

function readOnlyStore(hosts: Hosts): KnownProblem[] {
  const readers = agentsOf(
    hosts.filter(({ offsite }) => offsite?.isReadOnly === true && offsite.isReader !== true),
  );
  const [host] = readers;
  // A new host gets the right to write from its peers, at its next look at the store.
  const mayWrite = hosts.some(({ offsite }) => offsite !== undefined && offsite.isReadOnly !== true);
  if (host === undefined || mayWrite) return [];
  return [
    {
      id: 'offsite-read-only',
      severity: 'warning',
      title: 'The off-site store is only read',
      found: `The store has the copies of another cluster, or of hosts that are gone. So there are no new copies from ${readers.join(', ')}`,
      hosts: readers,
      steps: [
        { what: 'If this is a practice restore or a staging cluster, do nothing' },
        {
          what: 'If the cluster that stored the copies is gone for good, restore its data here. Then take over the store',
          host,
          command: TAKE_OVER_STORE_COMMAND,
        },
      ],
    },
  ];
}

function sharedStore(hosts: Hosts): KnownProblem[] {
  const reporting = hosts.filter(({ offsite }) => offsite?.otherCluster !== undefined);
  const other = reporting[0]?.offsite?.otherCluster;
  if (other === undefined) return [];
  return [
    {
      id: 'offsite-shared',
      severity: 'warning',
      title: 'Two clusters use one off-site store',
      found: `A second cluster stores its copies in the same place: ${other.clusterId}, last at ${other.storedAt} from its host ${other.by}`,
      hosts: agentsOf(reporting),
      steps: [
        {
          what: 'Find the copies of the other cluster',
          command: commandText({ name: 'snapshot list', options: { '--offsite': true } }),
        },
        {
          what: 'Give the cluster that came later another `prefix` or `path` in `snapshots.offsite`, or shut it down. This report ends two days after its last copy',
        },
      ],
    },
  ];
}
