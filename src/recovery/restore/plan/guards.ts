import { AgentError } from '../../../base/errors/agent-error.ts';
import { isErrorCode } from '../../../base/errors/error-codes.ts';
import { formatBytes } from '../../../base/text/units.ts';
import { WAL_BYTES } from '../../../etcd/wal/records/segments.ts';
import type { Failure } from '../../../formats/fields/identifiers.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanTestRestore } from '../../../formats/recovery/plan.ts';
import type { ClusterAssessment } from '../../../health/assessment/assess-cluster.ts';
import { hasNothing, type Answer } from '../../../health/assessment/members/evidence.ts';
import type { Candidate } from './choose-snapshot.ts';
import type { PlanCircumstances, PlanInput } from './plan-request.ts';

/**
 * Refuses to restore a cluster that still has quorum. The plan checks this first, because a failed
 * member can be replaced without a restore.
 *
 * @throws {AgentError} `GUARD_QUORUM_ALIVE`. `recommendActions` has the commands that repair each host.
 */
export function refuseWorkingCluster(
  { discardCurrent }: PlanInput,
  { quorum, others, hosts }: ClusterAssessment,
): void {
  if (discardCurrent) return;
  const other = others.find(({ serving }) => serving.length > 0);
  if (other !== undefined) {
    const isEmpty = hosts.filter(({ agent }) => other.agents.includes(agent)).every(hasNothing);
    throw new AgentError(
      'GUARD_QUORUM_ALIVE',
      `cluster ${other.clusterId} has quorum: linearizable reads succeed on ${other.serving.join(', ')}. It is not the cluster that the restore would replace, but the restore would stop it too${isEmpty ? '. Nothing was written to it so far' : ''}`,
    );
  }
  if ('unknown' in quorum || !quorum.value) return;
  throw new AgentError('GUARD_QUORUM_ALIVE', `the cluster still has quorum: ${quorum.source}`, {
    details: hosts.every(hasNothing) ? { isEmpty: true } : {},
  });
}

/**
 * Refuses to restore a cluster that may still have quorum.
 *
 * @throws {AgentError} `GUARD_QUORUM_UNKNOWN`, with each member that may be running and the reason.
 */
export function refuseUnknownQuorum({ discardCurrent }: PlanInput, quorum: Answer<boolean>): void {
  if (discardCurrent || !('unknown' in quorum)) return;
  throw new AgentError('GUARD_QUORUM_UNKNOWN', `the cluster may still have quorum: ${quorum.unknown}`);
}

/**
 * Returns the hosts that take part, sorted by agent name.
 *
 * @throws {AgentError} `PEER_UNKNOWN`, `GUARD_HOST_ALIVE`, `GUARD_HOSTS_MISSING`, `PEER_OUTDATED`.
 */
export function participantsOf(
  { without }: Pick<PlanInput, 'without'>,
  { agents, facts, silent }: Pick<PlanCircumstances, 'agents' | 'facts' | 'silent'>,
): HostFacts[] {
  const unknown = without.find((agent) => !agents.includes(agent));
  if (unknown !== undefined) {
    throw new AgentError(
      'PEER_UNKNOWN',
      `--without ${unknown}: there is no such agent. The configured agents are ${agents.join(', ')}`,
    );
  }
  const reachable = facts.find((host) => without.includes(host.agent));
  if (reachable !== undefined) {
    throw new AgentError(
      'GUARD_HOST_ALIVE',
      `--without ${reachable.agent}: this host is not dead, because its agent is reachable`,
    );
  }
  // Such a host is not dead, so `--without` does not help.
  const outdated = silent.filter(({ isOutdated }) => isOutdated);
  if (outdated.length > 0) {
    throw new AgentError('PEER_OUTDATED', outdated.map(({ message }) => message).join('; '), {
      details: { hosts: outdated.map(({ agent }) => agent) },
    });
  }
  const missing = silent.filter(({ agent }) => !without.includes(agent));
  if (missing.length > 0) {
    throw new AgentError(
      'GUARD_HOSTS_MISSING',
      missing
        .map(({ agent, message, mismatch }) =>
          mismatch === undefined ? `${agent} is unreachable: ${message}` : message,
        )
        .join('; '),
      { details: { hosts: missing.map(({ agent }) => agent) } },
    );
  }
  return [...facts].sort((a, b) => (a.agent < b.agent ? -1 : 1));
}

/**
 * @throws {AgentError} The first problem that would make the hold or the data swap fail on a host.
 */
export function refuseBlockedHosts(facts: readonly HostFacts[]): void {
  for (const host of facts) {
    if (host.activeOperation !== undefined) {
      throw new AgentError(
        'OPERATION_IN_PROGRESS',
        `${host.agent} takes part in operation ${host.activeOperation}`,
      );
    }
    const [problem] = host.problems;
    if (problem !== undefined) throw fromFailure(host.agent, problem);
  }
  requireDistinct(facts, 'member name', (host) => [host.memberName]);
  requireDistinct(facts, 'peer URL', (host) => host.peerUrls);
  requireDistinct(facts, 'journal', (host) => [host.journalId]);
}

function requireDistinct(
  facts: readonly HostFacts[],
  what: string,
  valuesOf: (host: HostFacts) => readonly string[],
): void {
  const owners = new Map<string, string>();
  for (const host of facts) {
    for (const value of valuesOf(host)) {
      const other = owners.get(value);
      if (other !== undefined) {
        throw new AgentError('GUARD_LAYOUT', `${other} and ${host.agent} have the same ${what}: ${value}`);
      }
      owners.set(value, host.agent);
    }
  }
}

function fromFailure(agent: string, { code, message }: Failure): AgentError {
  return new AgentError(isErrorCode(code) ? code : 'GUARD_LAYOUT', `${agent}: ${message}`);
}

/**
 * Returns the bytes that a host needs on the file systems of its data directory and its snapshots.
 */
export function neededBytes(
  host: HostFacts,
  { manifest, holders }: Candidate,
  testRestore: PlanTestRestore,
): { data: number; snapshots: number } {
  const isTested = testRestore.action === 'run' && testRestore.agent === host.agent;
  return {
    data: manifest.sizeBytes + (host.walDir === undefined ? WAL_BYTES : 0),
    // Only the test restore needs the snapshot there. Elsewhere, the received file becomes the new database.
    snapshots: isTested && !holders.includes(host.agent) ? manifest.sizeBytes : 0,
  };
}

export interface HostNeed {
  readonly host: HostFacts;
  readonly needed: { readonly data: number; readonly snapshots: number };
}

/** @throws {AgentError} `GUARD_SPACE`, with every directory that has too little free space. */
export function refuseLowSpace(needs: readonly HostNeed[]): void {
  const tooFull: string[] = [];
  const check = (where: string, neededBytes: number, freeBytes: number): void => {
    if (freeBytes < neededBytes) {
      tooFull.push(`${where} needs ${formatBytes(neededBytes)}, but only ${formatBytes(freeBytes)} are free`);
    }
  };
  for (const { host, needed } of needs) {
    const shared = host.sharedFileSystem;
    check(
      `${host.agent} (${host.dataDir})`,
      needed.data + (shared ? needed.snapshots : 0),
      host.dataFreeBytes,
    );
    if (!shared) check(`${host.agent} (snapshots)`, needed.snapshots, host.snapshotFreeBytes);
    if (host.walDir !== undefined) check(`${host.agent} (${host.walDir})`, WAL_BYTES, host.walFreeBytes ?? 0);
  }
  if (tooFull.length > 0) throw new AgentError('GUARD_SPACE', tooFull.join('; '));
}
