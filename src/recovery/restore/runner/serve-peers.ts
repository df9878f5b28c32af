import { memberPathsOf } from '../../../etcd/data-directory/paths.ts';
import type { PeerHandlers } from '../../../formats/methods/peer-methods.ts';
import { findChangedKeys } from '../../../health/member-data/changed-keys.ts';
import { probeGate } from '../gate/probe-gate.ts';
import { probeUrls } from '../gate/probe-urls.ts';
import { inspectHost } from '../inspect/inspect-host.ts';
import { inspectSetAside } from '../inspect/inspect-set-aside.ts';
import type { OperationsOptions } from './operations-options.ts';
import type { Operations } from './operations.ts';

type RestoreMethod = Exclude<
  Extract<keyof PeerHandlers, `${'host' | 'restore' | 'snapshot'}.${string}`>,
  | 'host.clock'
  | 'host.doctor'
  | 'host.encryption'
  | 'host.fingerprint'
  | 'host.leases'
  | 'host.next-start'
  | 'host.operation'
  | 'host.replay'
  | 'host.summary'
  | 'snapshot.encryption'
  | 'snapshot.files'
  | 'snapshot.leases'
  | 'snapshot.newest'
>;

/** Returns the mesh methods that peers call to plan and run restores. */
export function restoreMethods(
  operations: Operations,
  options: OperationsOptions,
): Pick<PeerHandlers, RestoreMethod> {
  const { host, supervisor, etcd, catalog, history, verifier, findDifferences } = options;
  return {
    'host.facts': async (_peer, _params, signal) =>
      await inspectHost(
        {
          host,
          supervisor,
          etcd,
          catalog,
          verifier,
          history,
          findDifferences,
          activeOperation: operations.boundBy,
          startedRevision: operations.known.startedRevision,
          skipsFsync: options.skipsFsync,
          setupFacts: options.setupFacts ?? (() => Promise.resolve({})),
          clock: options.clock,
        },
        signal,
      ),
    'host.set-aside': async (_peer, { operation }, signal) =>
      await inspectSetAside({ ...options, operation }, signal),
    'host.changes': async (_peer, { afterRevision }, signal) =>
      await findChangedKeys({ files: memberPathsOf(host), verifier, afterRevision }, signal),
    'snapshot.manifest': async (_peer, { id }) => await catalog.get(id),
    'snapshot.verify': async (_peer, { id }, signal) => await catalog.verify(id, signal),
    'host.probe': async (_peer, { urls }, signal) => ({
      answering: await probeUrls(urls, signal),
    }),
    'restore.advance': async (peer, request, signal) => await operations.advance(peer, request, signal),
    'restore.outcome': (_peer, { operation }) => Promise.resolve(operations.outcomeOf(operation)),
    'restore.control-plane': async (_peer, { operation }, signal) => {
      const { controlPlane } = supervisor;
      if (controlPlane === undefined) return { isStopped: true };
      // Without the hold of this operation, a stopped control plane can start again.
      return {
        isStopped: (await supervisor.heldBy()) === operation && (await controlPlane.isStopped(signal)),
      };
    },
    'restore.gate': async (_peer, request, signal) => {
      const { participant } = operations.get(request.operation);
      participant.requireEpoch(request.epoch);
      // After a restart of the agent, etcd may still be stopped. That does not mean that the
      // restored data is bad.
      if (participant.state.resumed || participant.state.working)
        return { agent: host.agent, process: 'starting' };
      return await probeGate(participant.context, etcd, request, signal);
    },
    'restore.promise': async (peer, request) => await operations.promise(peer, request),
    'restore.request': async (_peer, request) => {
      await operations.request(request);
      return {};
    },
  };
}
