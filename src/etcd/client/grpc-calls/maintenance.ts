import {
  AlarmRequest_AlarmAction,
  AlarmType,
  MaintenanceService,
  type StatusResponse,
} from '../../generated/etcdserverpb/maintenance.ts';
import type { EtcdConnection } from '../connection/connection.ts';
import { exactNumber, idToHex, unsignedIdOf } from './wire-numbers.ts';

/** The status of one member. Needs no quorum. */
export interface MemberStatus {
  readonly clusterId: string;
  readonly memberId: string;
  /** `undefined` while the member knows no leader. */
  readonly leaderId: string | undefined;
  readonly revision: number;
  readonly raftTerm: number;
  /** The committed raft index of the member. */
  readonly raftIndex: number;
  /** The last raft index that the member applied. */
  readonly raftAppliedIndex: number;
  readonly version: string;
  /** The size of the database file, including free pages. */
  readonly dbSizeBytes: number;
  readonly dbSizeInUseBytes: number;
  readonly isLearner: boolean;
  /** Messages from etcd: no leader, and all alarms. */
  readonly errors: readonly string[];
}

type AlarmName = 'NOSPACE' | 'CORRUPT';

export interface MemberAlarm {
  readonly memberId: string;
  readonly alarm: AlarmName;
}

export interface KeyValueHash {
  readonly hash: number;
  /** -1 before the first compaction. */
  readonly compactRevision: number;
  /** The last revision in the hash. Reported since etcd 3.6. */
  readonly hashRevision?: number;
}

export interface MaintenanceCalls {
  status(signal: AbortSignal): Promise<MemberStatus>;
  /** Returns the alarms of all members. Needs a quorum. */
  alarms(signal: AbortSignal): Promise<MemberAlarm[]>;
  /** Disarms an alarm. Resolves also when the alarm is not active. */
  disarmAlarm(alarm: MemberAlarm, signal: AbortSignal): Promise<void>;
  /**
   * Returns the hash of this member's keys up to `revision` (0: the latest one). Reads the whole
   * history, without a deadline.
   *
   * @throws {AgentError} `ETCD_COMPACTED`; `ETCD_REFUSED` for a future revision.
   */
  hashKv(revision: number, signal: AbortSignal): Promise<KeyValueHash>;
}

export function maintenanceCalls(connection: EtcdConnection): MaintenanceCalls {
  return {
    status: async (signal) =>
      statusOf(
        await connection.unary(
          MaintenanceService.status,
          {},
          { signal, deadline: 'request', authenticate: 'on-refusal' },
        ),
      ),
    alarms: async (signal) => {
      const answer = await connection.unary(
        MaintenanceService.alarm,
        { action: AlarmRequest_AlarmAction.GET, memberID: 0n, alarm: AlarmType.NONE },
        { signal, deadline: 'request' },
      );
      return answer.alarms.map(({ memberID, alarm }) => ({
        memberId: idToHex(memberID),
        alarm: alarmName(alarm),
      }));
    },
    disarmAlarm: async ({ memberId, alarm }, signal) => {
      await connection.unary(
        MaintenanceService.alarm,
        {
          action: AlarmRequest_AlarmAction.DEACTIVATE,
          memberID: unsignedIdOf(memberId),
          alarm: AlarmType[alarm],
        },
        { signal, deadline: 'request' },
      );
    },
    hashKv: async (revision, signal) => {
      const answer = await connection.unary(
        MaintenanceService.hashKv,
        { revision: BigInt(revision) },
        { signal, deadline: 'none' },
      );
      return {
        hash: answer.hash,
        compactRevision: exactNumber(answer.compactRevision, 'the compact revision'),
        ...(answer.hashRevision === 0n
          ? {}
          : { hashRevision: exactNumber(answer.hashRevision, 'the hash revision') }),
      };
    },
  };
}

function statusOf(answer: StatusResponse): MemberStatus {
  return {
    clusterId: idToHex(answer.header?.clusterId ?? 0n),
    memberId: idToHex(answer.header?.memberId ?? 0n),
    leaderId: answer.leader === 0n ? undefined : idToHex(answer.leader),
    revision: exactNumber(answer.header?.revision ?? 0n, 'the revision'),
    raftTerm: exactNumber(answer.raftTerm, 'the raft term'),
    raftIndex: exactNumber(answer.raftIndex, 'the raft index'),
    raftAppliedIndex: exactNumber(answer.raftAppliedIndex, 'the applied raft index'),
    version: answer.version,
    dbSizeBytes: exactNumber(answer.dbSize, 'the database size'),
    dbSizeInUseBytes: exactNumber(answer.dbSizeInUse, 'the database size in use'),
    isLearner: answer.isLearner,
    errors: answer.errors,
  };
}

function alarmName(alarm: AlarmType): AlarmName {
  // etcd has only these two alarms. An unknown one from a later etcd counts as the more serious
  // one.
  return alarm === AlarmType.NOSPACE ? 'NOSPACE' : 'CORRUPT';
}
