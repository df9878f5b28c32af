import type { ClusterStatus } from '../../formats/cluster-status.ts';
import type { Failure } from '../../formats/identifiers.ts';
import type { OperationView } from '../../formats/operation-view.ts';

/**
 * Returns what the web page may show to everyone who can open it. Messages about a failed restore contain lines of etcd's
 * log, and these can contain keys.
 */
export function pageStatus({ operation, ...status }: ClusterStatus): ClusterStatus {
  if (operation === undefined) return status;
  const message = operation.failure?.message;
  return {
    ...status,
    operation: withoutMessages(operation),
    // The next step for a stuck operation repeats its failure.
    proposals: status.proposals.map((proposal) =>
      message === undefined ? proposal : { ...proposal, what: proposal.what.replaceAll(`: ${message}`, '') },
    ),
  };
}

function withoutMessages({ hooks: _hooks, failure, hosts, ...operation }: OperationView): OperationView {
  return {
    ...operation,
    ...codeOf(failure),
    hosts: hosts.map(({ failure: own, ...host }) => ({ ...host, ...codeOf(own) })),
    gate: [],
  };
}

function codeOf(failure: Failure | undefined): { readonly failure?: Failure } {
  return failure === undefined ? {} : { failure: { code: failure.code, message: '' } };
}
