import { withinTime } from '../../base/within-time.ts';
import type { HostVitals } from '../../formats/host-vitals.ts';
import { fenceStatusOf } from '../../health/advice/describe-fence.ts';
import type { OwnMember } from '../../health/survey/read-member.ts';
import { readVitals } from '../../health/survey/read-vitals.ts';
import { offsiteHashes } from '../../host/config/compare-offsite.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

/** A disk that hangs must not delay the status. The check `state` reports it. */
const AUDIT_TIMEOUT_MS = 1000;

/** Collects the facts for `findProblems` from the parts of the agent. */
export async function readOwnVitals(
  { config, etcd, monitor, audit, agreement, fence, joins, offsite, history, clock }: AgentParts,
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
    offsite: found && {
      isReadOnly: found.isReadOnly,
      isReader: found.isReader,
      otherCluster: found.otherCluster,
    },
    fence: fenceStatusOf(fence.view, joins.unfinished),
  };
  const settings = config.snapshots.offsite;
  const [vitals, protection] = await Promise.all([
    readVitals(sources, own.reading, signal),
    monitor.protection(own),
  ]);
  return {
    ...vitals,
    ...protection,
    openHistories: history.openHistories,
    offsiteHashes: settings && offsiteHashes(settings),
  };
}
