import { userInfo } from 'node:os';
import type { UnusableSnapshot } from '../../backup/catalog/storage/unusable-snapshots.ts';
import type { CopyState } from '../../backup/offsite/copy-upload/keep-copy-new.ts';
import type { LastLook } from '../../backup/offsite/store/offsite-context.ts';
import type { StoreAccess } from '../../backup/stores/thread/remote-job-types.ts';
import type { AgentError } from '../../base/errors/agent-error.ts';
import type { Clock } from '../../base/time/clock.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { MemberIdentity } from '../../formats/cluster/generation.ts';
import type { SnapshotManifest } from '../../formats/snapshot/snapshot-manifest.ts';
import type { HostVitals } from '../../formats/status/host-vitals.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { Supervisor } from '../../host/supervisor/supervisor.ts';
import type { LinkState } from '../../mesh/link-table.ts';
import type { EmptyStart } from '../assessment/members/assess-empty-start.ts';
import type { OwnMember } from '../survey/read-member.ts';
import type { Check, CheckId } from './checks/check.ts';

/** The host to check, and the ports that the checks use. All of them only read. */
export interface DoctorContext {
  readonly config: Config;
  readonly configFile: string;
  /** The problems in the current configuration file, one a line. `undefined` if the file is valid. */
  readonly configProblem: () => Promise<string | undefined>;
  readonly release: string;
  /** The value of `PATH`. */
  readonly searchPath: string;
  readonly clock: Clock;
  readonly parseYaml: (text: string, path: string) => unknown;
  readonly etcd: Pick<EtcdClient, 'status' | 'members' | 'range' | 'quotaBytes' | 'holdsV2Keys'>;
  /** The supervisor, or why it cannot be used. */
  readonly supervisor:
    Pick<Supervisor, 'state' | 'check' | 'heldBy' | 'fencedBy'> | { readonly unavailable: string };
  /** Newest first. */
  readonly snapshots: () => Promise<readonly SnapshotManifest[]>;
  /** The stored snapshots that cannot be restored. */
  readonly unusableSnapshots: () => Promise<readonly UnusableSnapshot[]>;
  /** Maximum age of the newest verified snapshot. `undefined` if no snapshots are scheduled. */
  readonly staleAfterMs: number | undefined;
  /** Facts from the running agent. Absent if the command runs the checks itself. */
  readonly agent?: RunningAgent;
  /** Why the agent is not reachable, if the command runs the checks itself. */
  readonly agentProblem?: string;
}

/** Facts that only the running agent has. */
export interface RunningAgent {
  /** When the agent read the settings that it uses. */
  readonly configReadAtMs: number;
  /** Returns the snapshots, except those of histories that the operator has given up. */
  readonly wantedSnapshots: () => Promise<SnapshotManifest[]>;
  readonly links: () => readonly LinkState[];
  /** The last known member of each peer, by the name of its agent. */
  readonly peerMembers: Readonly<Record<string, MemberIdentity>>;
  /** The last known members of the cluster. */
  readonly knownMembers?: readonly { readonly peerUrls: readonly string[] }[] | undefined;
  /** Returns the time on a peer, in milliseconds since the epoch. Throws the same errors as `Mesh.request`. */
  readonly clockOf: (peer: string, signal: AbortSignal) => Promise<number>;
  /** The verified snapshots of the peers, newest first. Empty once the schedule of this host has run. */
  readonly snapshotsUntilFirstRun: (signal: AbortSignal) => Promise<readonly SnapshotManifest[]>;
  readonly activeOperation: string | undefined;
  /** Why the agent cannot read or continue that operation. No restore can start then. */
  readonly operationError: AgentError | undefined;
  /** The other agents that use the snapshot directory. */
  readonly otherSnapshotUsers: () => Promise<readonly string[]>;
  /** Looks at the store for off-site copies. `undefined` if none is configured. */
  readonly examineStore: ((signal: AbortSignal) => Promise<StoreFacts>) | undefined;
  readonly examineOffsiteSettings: (signal: AbortSignal) => Promise<SettingsFacts>;
  /** Why a restore would refuse the running or the next etcd: it differs from the configuration. */
  readonly settingsProblem: (signal: AbortSignal) => Promise<string | undefined>;
  /** Whether etcd may start without data. `undefined` if it has data. */
  readonly emptyStart: () => Promise<EmptyStart | undefined>;
  /** The audit log and its last line. */
  readonly audit: () => { readonly path: string; readonly head?: { readonly seq: number } };
  /** The facts for `findProblems`. */
  readonly vitals: (own: OwnMember, signal: AbortSignal) => Promise<HostVitals>;
  /** Why the agent does not serve metrics. `undefined` if it does, or if monitoring is disabled. */
  readonly listenerProblem: string | undefined;
}

/** The user of this process. Falls back to the user id if it has no name. */
export function ownUser(): string {
  try {
    return userInfo().username;
  } catch {
    return `uid ${process.getuid?.() ?? 'unknown'}`;
  }
}

/** A function that produces the results of one or more checks. */
export interface CheckGroup {
  /** The checks that this step produces. All of them fail if the step throws. */
  readonly ids: readonly CheckId[];
  /** Replaces the usual time limit of a step. */
  readonly timeoutMs?: number;
  run(signal: AbortSignal): Promise<readonly Check[]>;
}

/** What the agent finds in the off-site store. */
export interface StoreFacts extends StoreAccess {
  /** Whether the requests of an upload were made. Otherwise, only those that read. */
  readonly mayWrite: boolean;
  /** Missing until the agent has listed the copies. */
  readonly look?: LastLook | undefined;
  /** Why the check could not send a whole part, although this host has stored copies. */
  readonly slowLink?: string;
  /** Why the agent's own last attempt failed. */
  readonly waiting?: CopyState['waiting'] | undefined;
}

interface HostSettings {
  readonly agent: string;
  readonly hasStore: boolean;
  /** See `offsiteHashes`. An earlier release does not send them. */
  readonly hashes: Readonly<Record<string, string>> | undefined;
}

/** What the agent knows about the off-site settings without a request to the store. */
export interface SettingsFacts {
  readonly own: HostSettings;
  /** Those that answered. */
  readonly peers: readonly HostSettings[];
  /** A sentence for each peer that did not answer in time. */
  readonly timeouts?: readonly string[];
  /** Whether the agents know each other by their keys, so that `lifeboat join` works. */
  readonly canJoin: boolean;
  readonly missingFiles: readonly { readonly key: 'caFile' | 'credentialsFile'; readonly path: string }[];
  /** Set if a recovery with this file would fail. `gap`: see `findKitGap`. */
  readonly recoveryFile: { readonly path: string; readonly gap: string } | undefined;
}
