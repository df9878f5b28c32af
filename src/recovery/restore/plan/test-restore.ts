import { formatBytes } from '../../../base/text/units.ts';
import { WAL_BYTES } from '../../../etcd/wal/records/segments.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanDecision, PlanTestRestore } from '../../../formats/recovery/plan.ts';
import { hasPassedGate } from '../../../formats/snapshot/gate-rehearsal.ts';
import type { Candidate } from './choose-snapshot.ts';
import type { PlanInput } from './plan-request.ts';
import { runsUntestedEtcd } from './plan-versions.ts';

/** The facts of a host that this decision needs. */
type Seen = Pick<HostFacts, 'agent' | 'etcdPath' | 'etcdVersion' | 'found' | 'snapshotFreeBytes'>;
type Chosen = Pick<Candidate, 'manifest' | 'holders'>;

/**
 * Chooses the host that starts a temporary etcd from the snapshot before any member is stopped. The
 * host needs an etcd binary and enough free space. Hosts that have the file come first, then hosts
 * whose own etcd is not running.
 *
 * An earlier test restore counts only if it ran the checks of the gate. An untested etcd release must
 * always run the test itself.
 */
export function decideTestRestore(
  { testRestore = true }: Pick<PlanInput, 'testRestore'>,
  facts: readonly Seen[],
  chosen: Chosen,
): PlanTestRestore {
  if (hasPassedGate(chosen.manifest) && !facts.some(runsUntestedEtcd))
    return { action: 'skip', because: 'booted' };
  if (!testRestore) return { action: 'skip', because: 'declined' };
  const cost = (host: Seen): number =>
    (chosen.holders.includes(host.agent) ? 0 : 2) + (host.found === 'running' ? 1 : 0);
  const [best] = candidatesIn(facts)
    .filter((host) => obstacleOn(host, chosen) === undefined)
    .sort((a, b) => cost(a) - cost(b) || (a.agent < b.agent ? -1 : 1));
  return best === undefined
    ? { action: 'skip', because: 'impossible' }
    : { action: 'run', agent: best.agent };
}

/** Returns a warning if a test restore is needed, but not planned. */
export function testRestoreWarnings(
  { testRestore }: Pick<PlanDecision, 'testRestore'>,
  facts: readonly Seen[],
  chosen: Chosen,
): string[] {
  if (testRestore?.action !== 'skip' || testRestore.because === 'booted') return [];
  const risk = 'If etcd cannot start from this snapshot, you learn it only after the members are stopped.';
  if (testRestore.because === 'declined') return [`No test restore runs (--no-test-restore). ${risk}`];
  const reasons = candidatesIn(facts).map((host) => `${host.agent} ${obstacleOn(host, chosen) ?? ''}`);
  return [`No host can run a test restore: ${reasons.join('; ')}. ${risk}`];
}

function candidatesIn(facts: readonly Seen[]): readonly Seen[] {
  return facts.some(runsUntestedEtcd) ? facts.filter(runsUntestedEtcd) : facts;
}

function obstacleOn({ agent, etcdPath, snapshotFreeBytes }: Seen, chosen: Chosen): string | undefined {
  if (etcdPath === undefined) return 'has no known etcd binary (set `etcd.binary`)';
  const { sizeBytes } = chosen.manifest;
  // The temporary etcd is removed before the host stages its own data, so the sizes do not add up.
  const neededBytes = sizeBytes + WAL_BYTES + (chosen.holders.includes(agent) ? 0 : sizeBytes);
  if (snapshotFreeBytes >= neededBytes) return undefined;
  return `needs ${formatBytes(neededBytes)} in its snapshot directory, but only ${formatBytes(snapshotFreeBytes)} are free`;
}
