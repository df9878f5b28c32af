import { withinTime } from '../../base/time/within-time.ts';
import type { LineageRecord } from '../../formats/cluster/generation.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import { fenceStatusOf } from '../../health/advice/stopped-etcd/describe-fence.ts';
import type { OwnMember } from '../../health/survey/read-member.ts';
import { readVitals } from '../../health/survey/read-vitals.ts';
import { offsiteHashes } from '../../host/config/offsite/compare-offsite.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** A disk that hangs must not delay the status. The check `state` reports it. */
const AUDIT_TIMEOUT_MS = 1000;

/** Collects the facts for `findProblems` from the parts of the agent. */
export async function readOwnVitals(
  {
    config,
    etcd,
    monitor,
    audit,
    agreement,
    revisions,
    fence,
    joins,
    offsite,
    history,
    proofs,
    clock,
  }: AgentParts,
  own: OwnMember,
  signal: AbortSignal,
): Promise<HostVitals> {
  const limit = { clock, timeoutMs: AUDIT_TIMEOUT_MS, what: 'the check of the audit log' };
  await withinTime(audit.refresh(), limit).catch(() => undefined);
  const found = offsite?.context.findings.current;
  const sources = {
    config,
    etcd: { ...etcd, quotaBytes: () => monitor.quotaBytes() },
    audit: audit.state,
    disagreement: agreement.state.disagreement,
    disputes: openDisputes(history.record, own),
    offsite: found && {
      isReadOnly: found.isReadOnly,
      isReader: found.isReader,
      otherCluster: found.otherCluster,
    },
    fence: fenceStatusOf(fence.view, joins.unfinished),
  };
  const settings = config.snapshots.offsite;
  const [vitals, protection, proof] = await Promise.all([
    readVitals(sources, own.reading, signal),
    monitor.protection(own),
    proofs.read(),
  ]);
  return {
    ...vitals,
    ...protection,
    proof,
    uncompared: uncomparedOf(history.record, revisions.equalIds, own),
    openHistories: history.openHistories,
    offsiteHashes: settings && offsiteHashes(settings),
  };
}

/** A restore ends the disputes, and an undo brings them back. */
function openDisputes(
  { clusterId, disputes }: LineageRecord,
  { reading }: OwnMember,
): HostVitals['disputes'] {
  const present = reading?.member.clusterId ?? clusterId;
  return disputes?.filter((each) => each.clusterId === present && each.endedAt === undefined);
}

/** Returns `undefined` while the members are unknown. */
function uncomparedOf(
  { clusterId, members }: LineageRecord,
  equalIds: readonly string[],
  { reading }: OwnMember,
): HostVitals['uncompared'] {
  if (reading === undefined || reading.member.clusterId !== clusterId) return undefined;
  return members
    ?.filter(({ id = '', isLearner }) => !isLearner && ![reading.member.memberId, ...equalIds].includes(id))
    .map(({ name }) => name);
}
