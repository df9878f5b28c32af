import { messageOf } from '../../base/errors/agent-error.ts';
import { MAX_SECRET_BYTES, readUpTo, withoutByteOrderMark } from '../../base/files/input-file.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import { readMembers } from '../../etcd/client/cluster-reads.ts';
import { presentEndpoint } from '../../etcd/client/connection/endpoint.ts';
import { idToHex } from '../../etcd/client/grpc-calls/wire-numbers.ts';
import type { FenceStatus } from '../../formats/methods/control.ts';
import type { HostVitals, MemberVitals } from '../../formats/status/host-vitals.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { findKeptEtcdctl } from '../../host/discovery/pods/kept-program.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { isNearlyFull } from '../advice/problems/quota-problems.ts';
import type { MemberReading } from './read-member.ts';

/** Where the vitals of a host come from. Only a running agent knows the optional ones. */
export interface VitalsSources {
  readonly config: Pick<Config, 'agent' | 'etcd' | 'snapshots' | 'supervisor'>;
  readonly etcd: Pick<EtcdClient, 'status' | 'members' | 'quotaBytes'>;
  readonly audit?: HostVitals['audit'];
  readonly disagreement?: HostVitals['disagreement'];
  readonly disputes?: HostVitals['disputes'];
  readonly offsite?: HostVitals['offsite'];
  readonly fence?: FenceStatus | undefined;
}

/**
 * Collects the facts for `findProblems`. Writes nothing to etcd, and needs no quorum.
 *
 * @param reading - `undefined` if the member does not respond.
 */
export async function readVitals(
  { config, etcd, audit, disagreement: compared, disputes, fence, offsite }: VitalsSources,
  reading: MemberReading | undefined,
  signal: AbortSignal,
): Promise<HostVitals> {
  // A restore since the comparison has ended it.
  const isOutdated = reading !== undefined && reading.member.clusterId !== compared?.clusterId;
  const disagreement = isOutdated ? undefined : compared;
  const isDisputed = [disagreement, disputes].flat().some((each) => each !== undefined);
  return {
    access: { ...(await accessOf(config)), etcdctl: await findKeptEtcdctl(config.agent.stateDir) },
    member: reading && (await readMemberVitals(etcd, reading, isDisputed, signal)),
    disagreement,
    disputes,
    audit: audit && { path: audit.path, problem: audit.problem, damage: audit.damage },
    conflict: conflictOf(fence),
    hasOffsiteStore: config.snapshots.offsite !== undefined,
    ...(configuredKind(config).controlsEtcd ? {} : { restoresByHand: true }),
    offsite,
    log: config.snapshots.log && {},
  };
}

function conflictOf(fence: VitalsSources['fence']): HostVitals['conflict'] {
  if (fence?.state !== 'fork' && fence?.state !== 'rival') return undefined;
  return { state: fence.state, operations: fence.operations, clusterId: fence.clusterId };
}

async function accessOf(config: VitalsSources['config']): Promise<HostVitals['access']> {
  const { tls, auth, requestTimeoutSeconds } = config.etcd;
  const connection = {
    ...config.etcd,
    ...configuredKind(config).container,
    requestTimeoutMs: requestTimeoutSeconds * 1000,
  };
  const endpoint = await presentEndpoint(connection).catch(() => connection.endpoint);
  return { endpoint, tls, auth: auth && { ...auth, isFromWindows: await isFromWindows(auth.passwordFile) } };
}

async function isFromWindows(path: string): Promise<boolean> {
  // The login reports a file that cannot be read.
  const bytes = await readUpTo(path, MAX_SECRET_BYTES).catch(() => undefined);
  return bytes !== undefined && (bytes.includes('\r\n') || withoutByteOrderMark(bytes) !== bytes);
}

async function readMemberVitals(
  etcd: VitalsSources['etcd'],
  { status, member }: MemberReading,
  isDisputed: boolean,
  signal: AbortSignal,
): Promise<MemberVitals> {
  const alarms = alarmsIn(status.errors);
  const quota = await etcd.quotaBytes(signal).then(
    (quotaBytes) => ({ quotaBytes }),
    (error: unknown) => ({ quotaProblem: messageOf(error) }),
  );
  const vitals = { ...member, leaderId: status.leaderId, sizeBytes: status.dbSizeBytes, ...quota, alarms };
  const needsMembers = isDisputed || alarms.length > 0 || isNearlyFull(vitals);
  const listed = needsMembers ? await readMembers(etcd, signal).catch(() => undefined) : undefined;
  return { ...vitals, members: listed?.members };
}

/**
 * Reads the alarms from the errors in a member's status, such as `memberID:12 alarm:NOSPACE`. The ID 0 is left out there.
 * The call `Alarm` would add an entry to the raft log, and needs a quorum.
 */
function alarmsIn(errors: readonly string[]): MemberVitals['alarms'] {
  return errors.flatMap((error) => {
    const alarm = /\balarm:\s*(\w+)/.exec(error)?.[1];
    const id = /\bmemberID:\s*(\d+)/.exec(error)?.[1] ?? '0';
    return alarm === undefined ? [] : [{ memberId: idToHex(BigInt(id)), alarm }];
  });
}
