import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import { LOST_DATA } from '../../formats/host/supervisor-records.ts';
import type { HostRelease } from '../../formats/recovery/host-release.ts';

/** What holds this host: a restore, a rejoin, or a hold without a journal. */
export interface ReleaseSubject extends Pick<HostRelease, 'operation' | 'kind' | 'phase' | 'failure'> {
  /** The state of etcd before the operation. Missing if unknown. */
  readonly found?: 'had no data' | 'stopped' | 'ran' | undefined;
  /** The operator already released the host. A repeated release completes it and starts etcd. */
  readonly isRepeated?: boolean;
}

/** The data of this host, as found on disk. */
export interface FoundData {
  /** The `member` directory. */
  readonly path: string;
  /** Whether it exists and contains a database. */
  readonly isComplete: boolean;
  /** From the log that etcd would use. */
  readonly identity: MemberIdentity | undefined;
  /** Whether the `member` directory from before the operation was set aside. */
  readonly isSetAside: boolean;
  /** Whether the prepared data was moved into place. */
  readonly isInstalled: boolean;
  readonly left: HostRelease['left'];
}

export interface EtcdAtRelease {
  readonly isRunning: boolean;
  /** The restore that superseded the member of this host. Its fence stays. */
  readonly fencedBy: string | undefined;
  /** The operator does not want etcd to start. */
  readonly keepStopped: boolean;
}

/**
 * Decides what the release of a host does. It never moves or deletes data: etcd uses whatever is in
 * place. Pure.
 */
export function decideRelease(subject: ReleaseSubject, data: FoundData, etcd: EtcdAtRelease): HostRelease {
  const { operation, kind, phase, failure } = subject;
  const { path, identity, left } = data;
  const stoppedBecause = etcd.isRunning ? undefined : whyStopped(subject, data, etcd);
  const start = stoppedBecause === undefined ? 'starts' : 'stays stopped';
  return {
    operation,
    kind,
    ...(phase === undefined ? {} : { phase }),
    ...(failure === undefined ? {} : { failure }),
    data: {
      path,
      holds: data.isComplete ? whichData(subject, data) : 'none',
      ...(data.isComplete ? identity : {}),
    },
    left: [...left],
    etcd: etcd.isRunning ? 'keeps running' : start,
    ...(stoppedBecause === undefined ? {} : { stoppedBecause }),
  };
}

function whichData(
  { kind, found }: ReleaseSubject,
  { isSetAside, isInstalled }: FoundData,
): 'before' | 'new' {
  if (isSetAside) return 'new';
  return found === 'had no data' && (isInstalled || kind === 'rejoin') ? 'new' : 'before';
}

/** Returns the reason why etcd must not or need not start, if there is one. */
function whyStopped(
  { found, isRepeated = false }: ReleaseSubject,
  { path, isComplete, identity }: FoundData,
  { fencedBy, keepStopped }: EtcdAtRelease,
): string | undefined {
  if (!isComplete) return `${path} has no complete data`;
  if (identity === undefined) return `the log that belongs to ${path} cannot be read`;
  if (fencedBy === LOST_DATA) return 'this host has lost its data';
  if (fencedBy !== undefined) return `restore ${fencedBy} superseded this member`;
  if (keepStopped) return 'you asked for it (`--keep-stopped`)';
  return found === 'stopped' && !isRepeated ? 'it was stopped before the operation' : undefined;
}
