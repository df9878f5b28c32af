import { AgentError, asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { isLearnerRefusal } from '../../etcd/client/connection/grpc-failure.ts';
import type { EtcdMember } from '../../etcd/client/grpc-calls/cluster.ts';
import { directoriesOf } from '../../etcd/data-directory/paths.ts';
import { runningEtcd, type FoundEtcd } from '../../host/discovery/member/find-etcd.ts';
import { withConfiguredUrls } from '../../host/discovery/mismatches/same-urls.ts';
import { etcdVersion } from '../../host/discovery/programs/etcd-version.ts';
import { processesUsing, type FileUser } from '../../host/procfs/open-files.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { hasProcess, type EtcdState } from '../../host/supervisor/supervisor.ts';
import { quorumOfMember } from '../assessment/members/member-quorum.ts';
import { readMember, type MemberReading } from '../survey/read-member.ts';
import type { EtcdProgram } from './checks/binary.ts';
import type { ExaminedMember } from './checks/member.ts';
import type { DoctorContext } from './context.ts';

/** Facts about etcd that several checks use. An error stands for a fact that could not be read. */
export interface EtcdFacts {
  readonly state: EtcdState | AgentError;
  /** The process that writes to the data directory, or the process that the supervisor reports. */
  readonly pid: number | undefined;
  readonly users: readonly FileUser[] | AgentError;
  readonly member: ExaminedMember;
  /** Missing if the member does not respond. */
  readonly reading?: MemberReading;
  readonly program: EtcdProgram;
  readonly process: FoundEtcd | AgentError | undefined;
}

export async function collectEtcdFacts(subject: DoctorContext, signal: AbortSignal): Promise<EtcdFacts> {
  const { config, supervisor } = subject;
  // Before `etcd --version` runs, because that is also a process with the name etcd.
  const users = await orError(() => processesUsing(directoriesOf(config.etcd)));
  const [state, asked, program] = await Promise.all([
    'unavailable' in supervisor
      ? new AgentError('SUPERVISOR_FAILED', supervisor.unavailable)
      : orError(() => supervisor.state(signal)),
    askMember(subject, signal),
    programOf(subject, signal),
  ]);
  const pid = pidOf(state, users);
  return {
    state,
    pid,
    users,
    ...asked,
    program,
    process:
      pid === undefined ? undefined : await orError(() => runningEtcd(pid, discovery(subject, signal))),
  };
}

function discovery({ config, parseYaml }: DoctorContext, signal: AbortSignal) {
  return { parseYaml, systemctl: configuredKind(config).systemctl, signal };
}

function pidOf(state: EtcdFacts['state'], users: EtcdFacts['users']): number | undefined {
  const writer = Array.isArray(users)
    ? (users as FileUser[]).find(({ writing, pid }) => writing && pid > 0)
    : undefined;
  if (writer !== undefined) return writer.pid;
  return state instanceof AgentError || !hasProcess(state) ? undefined : state.pid;
}

async function askMember(
  { etcd, config }: DoctorContext,
  signal: AbortSignal,
): Promise<Pick<EtcdFacts, 'member' | 'reading'>> {
  try {
    const reading = await readMember(etcd, signal);
    const { status, member, problem } = reading;
    const listed = await listedMember(etcd, status.memberId, signal);
    const examined = {
      version: status.version,
      revision: status.revision,
      dbSizeBytes: status.dbSizeBytes,
      isLearner: status.isLearner,
      errors: status.errors,
      ...(listed === undefined
        ? {}
        : { name: listed.name, peerUrls: await withConfiguredUrls(config.etcd.peerUrls, listed.peerUrls) }),
      quorum: quorumOfMember(member),
      ...(problem === undefined ? {} : { quorumProblem: problem }),
    };
    return { member: examined, reading };
  } catch (thrown) {
    if (isLearnerRefusal(thrown)) return { member: { isLearner: true, errors: [] } };
    const { message, hint } = asAgentError(thrown);
    const { endpoint } = config.etcd;
    const problem = message.includes(endpoint) ? message : `${endpoint}: ${message}`;
    return { member: { problem, hint, errors: [] } };
  }
}

/** `undefined` if the member list is not available, for example without quorum or on a learner. */
async function listedMember(
  etcd: DoctorContext['etcd'],
  memberId: string,
  signal: AbortSignal,
): Promise<EtcdMember | undefined> {
  try {
    const { members } = await etcd.members(signal);
    return members.find(({ id }) => id === memberId);
  } catch {
    signal.throwIfAborted();
    return undefined;
  }
}

async function programOf(
  { config, searchPath }: DoctorContext,
  signal: AbortSignal,
): Promise<EtcdFacts['program']> {
  const { binary } = config.etcd;
  const { keepProgram } = configuredKind(config);
  const isCopy = binary === undefined && keepProgram !== undefined;
  try {
    if (!isCopy) return { version: await etcdVersion({ etcdPath: binary, searchPath }, signal) };
    const { version } = await keepProgram(signal);
    return { version, isCopy };
  } catch (error) {
    return { version: undefined, problem: messageOf(error), isCopy };
  }
}

async function orError<T>(read: () => Promise<T>): Promise<T | AgentError> {
  try {
    return await read();
  } catch (error) {
    return asAgentError(error);
  }
}
