import type { HostFacts, ReplayedLog } from '../../formats/recovery/host-facts.ts';
import type { CallAgent } from '../../mesh/call-agent.ts';
import type { ClusterAssessment } from '../assessment/assess-cluster.ts';
import type { MemberLog } from '../assessment/members/member-logs.ts';

/** The plan does not wait longer for an exact number. */
const TIMEOUT_MS = 20_000;

/**
 * Returns the facts with exact revisions, if the logs leave a range: a deletion or a transaction in a log can raise the
 * revision or not. Returns them unchanged if the host with the decisive log cannot tell.
 */
export async function settleLoss(
  call: CallAgent,
  { facts, assessment }: { readonly facts: readonly HostFacts[]; readonly assessment: ClusterAssessment },
  signal: AbortSignal,
): Promise<readonly HostFacts[]> {
  const log = logToReplay(assessment);
  if (log === undefined) return facts;
  const wiped = assessment.newest?.wiped ?? [];
  const options = { timeoutMs: TIMEOUT_MS, signal };
  const { end } = await call(log.agent, 'host.replay', {}, options).catch((): ReplayedLog => ({}));
  signal.throwIfAborted();
  if (end?.term !== log.lastTerm || end.index !== log.lastIndex) return facts;
  return facts.map((host) =>
    host.data?.clusterId === log.clusterId && !wiped.includes(host.agent) ? withEnd(host, end) : host,
  );
}

function logToReplay({ newest }: ClusterAssessment): MemberLog | undefined {
  if (newest === undefined || 'unknown' in newest.atMost || newest.atLeast === newest.atMost.value)
    return undefined;
  const log = newest.decisiveLog;
  return log?.revision === log?.revisionAtMost ? undefined : log;
}

/** With the same last term, a longer log contains the shorter one. */
function withEnd(host: HostFacts, { term, index, revision }: NonNullable<ReplayedLog['end']>): HostFacts {
  const { data } = host;
  if (data?.lastTerm !== term || data.lastIndex < index) return host;
  const revisionAtMost = data.lastIndex === index ? revision : data.revisionAtMost;
  return { ...host, data: { ...data, revision: Math.max(data.revision, revision), revisionAtMost } };
}
