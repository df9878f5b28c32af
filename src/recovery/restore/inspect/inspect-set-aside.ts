import type { Verifier } from '../../../backup/catalog/verify/verifier.ts';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import type { SetAsideFacts } from '../../../formats/recovery/host-facts.ts';
import { dataOfStoppedMember, readStoppedMember } from '../../../health/member-data/read-member-data.ts';
import { withConfiguredUrls } from '../../../host/discovery/mismatches/same-urls.ts';
import { setAsidePathsOf } from '../operation/layout.ts';
import type { HostIdentity } from './inspect-host.ts';

interface Inspection {
  readonly host: Pick<HostIdentity, 'agent' | 'dataDir' | 'walDir' | 'peerUrls'>;
  readonly verifier: Pick<Verifier, 'readFactsAndMembers'>;
  readonly skipsFsync: (signal: AbortSignal) => Promise<boolean>;
  readonly operation: string;
}

/**
 * Returns facts about the data that an operation set aside on this host. Reads only a few pages of
 * the database and the end of the WAL. Does not verify or change the data.
 */
export async function inspectSetAside(
  { host, verifier, skipsFsync, operation }: Inspection,
  signal: AbortSignal,
): Promise<SetAsideFacts> {
  const { member, wal } = setAsidePathsOf(host, operation);
  const source = { agent: host.agent, path: member };
  for (const path of [member, wal]) {
    if (!(await pathExists(path))) return { ...source, problem: `${path} does not exist` };
  }
  try {
    const stopped = await readStoppedMember({ member, wal }, verifier, signal);
    const { log, database, members } = stopped;
    const { clusterId, memberId } = log;
    const { revision, alarms, consistentIndex, storageVersion, clusterVersion } = database;
    return {
      ...source,
      data: {
        isAtOwnUrl: await isAtOwnUrl(
          host,
          members.find(({ id }) => id === memberId),
        ),
        clusterId,
        memberId,
        revision,
        alarms: [...alarms],
        members: members.map(({ peerUrls, clientUrls, ...named }) => ({
          ...named,
          peerUrls: [...peerUrls],
          clientUrls: [...clientUrls],
        })),
        ...(consistentIndex === undefined ? {} : { appliedIndex: consistentIndex }),
        ...(storageVersion === undefined ? {} : { storageVersion }),
        ...(clusterVersion === undefined ? {} : { clusterVersion }),
      },
      newest: dataOfStoppedMember(stopped),
      ...((await skipsFsync(signal)) ? { skipsFsync: true } : {}),
    };
  } catch (error) {
    signal.throwIfAborted();
    const message = messageOf(error);
    const hasPath = error instanceof AgentError && message.includes(member);
    const problem = hasPath ? message : `${member}: ${message}`;
    return { ...source, problem: problem.slice(0, 8192) };
  }
}

async function isAtOwnUrl(
  { peerUrls }: Inspection['host'],
  member: { readonly peerUrls: readonly string[] } | undefined,
): Promise<boolean> {
  const urls = await withConfiguredUrls(peerUrls, member?.peerUrls ?? []);
  return urls.some((url) => peerUrls.includes(url));
}
