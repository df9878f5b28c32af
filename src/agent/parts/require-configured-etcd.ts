import { AgentError } from '../../base/errors/agent-error.ts';
import { quorumOfMember } from '../../health/assessment/members/member-quorum.ts';
import { readListedMember } from '../../health/survey/read-member.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { findCredentialProblems } from '../../host/discovery/mismatches/credential-problems.ts';
import { findDifferences } from '../../host/discovery/mismatches/find-differences.ts';
import { findEtcdToStart } from '../../host/discovery/mismatches/next-settings.ts';
import type { AgentParts } from './agent-parts.ts';
import { etcdOptions, settingsCheck } from './settings.ts';

/** @throws {AgentError} `GUARD_SETTINGS` if the running etcd differs from the configuration. */
export async function requireConfiguredEtcd(
  config: Config,
  { supervisor, etcd, history }: Pick<AgentParts, 'supervisor' | 'etcd' | 'history'>,
  signal: AbortSignal,
): Promise<void> {
  const agent = config.agent.name;
  const { member } = await readListedMember(etcd, signal);
  const { members: knownMembers = [] } = history.record;
  const response = { answers: member !== undefined, ...member, quorum: quorumOfMember(member), knownMembers };
  const differences = await findDifferences(settingsCheck(config, supervisor), response, signal);
  if (differences !== undefined) throw new AgentError('GUARD_SETTINGS', `${agent}: ${differences}`);
}

/** @throws {AgentError} `GUARD_CREDENTIALS` if etcd would refuse the agent or its peers after its next start. */
export async function requireCredentials(
  config: Config,
  { supervisor, clock }: Pick<AgentParts, 'supervisor' | 'clock'>,
  signal: AbortSignal,
): Promise<void> {
  const problems = await findCredentialProblems({
    agent: etcdOptions(config),
    etcd: await findEtcdToStart(settingsCheck(config, supervisor), signal),
    hasTlsPeers: config.etcd.peerUrls.some((url) => url.startsWith('https:')),
    nowMs: clock.now(),
  });
  if (problems.length > 0) throw new AgentError('GUARD_CREDENTIALS', problems.join('; '));
}
