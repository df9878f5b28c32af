import { LOST_DATA } from '../../../formats/host/supervisor-records.ts';
import type { Fence } from '../../../host/supervisor/hold-file.ts';
import type { EtcdState } from '../../../host/supervisor/supervisor.ts';
import { emptyStartText, type EmptyStart } from '../../assessment/members/assess-empty-start.ts';
import { NEW_CLUSTER_COMMAND, PLAN_COMMAND, REJOIN_COMMAND, STATUS_COMMAND } from '../commands/commands.ts';

/** What is known about an etcd that is not running. */
export interface StoppedEtcdFacts {
  readonly state: EtcdState;
  /** The operation that holds etcd. */
  readonly heldBy: string | undefined;
  readonly fence: Fence | undefined;
  /** The data directory, or `member` in it, if it does not exist. */
  readonly missingPath: string | undefined;
  /** Whether there is neither a log nor a database with keys. */
  readonly isWiped?: boolean;
  /** Whether etcd may start without its data. `undefined` if the agent does not run, or if there is data. */
  readonly emptyStart?: EmptyStart | undefined;
  /** The manifest of a static pod, if it is neither in its place nor parked. */
  readonly missingManifest?: string | undefined;
  /** False if this host is the whole cluster. */
  readonly hasPeers: boolean;
  /** Whether the agent only makes backups. It then refuses the commands that start etcd. */
  readonly restoresByHand?: boolean;
  readonly startCommand: string;
  /** Shows why etcd ended. */
  readonly logCommand: string;
}

export interface StoppedEtcd {
  readonly cause: string;
  /** The next command for the operator. */
  readonly command: string;
  /** Set if no further start can succeed, because the data is lost. */
  readonly isWiped?: true;
  /** The command to use instead in another situation. */
  readonly otherwise?: { readonly when: 'without quorum' | 'for a new cluster'; readonly command: string };
}

/** Explains why etcd is not running. */
export function explainStoppedEtcd(facts: StoppedEtcdFacts): StoppedEtcd {
  const { state, heldBy, fence, missingPath, startCommand } = facts;
  if (heldBy === 'unknown') {
    // No restore belongs to this hold, so `restore status` cannot help.
    return { cause: 'etcd is stopped: the hold file blocks it', command: 'lifeboat restore release' };
  }
  if (heldBy !== undefined) {
    return { cause: `etcd is stopped: operation ${heldBy} holds it`, command: 'lifeboat restore status' };
  }
  if (fence !== undefined) return fenced(fence);
  if (missingPath !== undefined && state.pid === undefined) {
    if (facts.missingManifest !== undefined) return resetNode(facts.missingManifest);
    const found = missingData(missingPath, facts);
    if (found !== undefined) return found;
  }
  return state.state === 'stopped' ? { cause: 'etcd is stopped', command: startCommand } : failure(facts);
}

/** A rejoin needs the manifest and the certificates, which only kubeadm makes. */
function resetNode(manifest: string): StoppedEtcd {
  return {
    cause: `etcd is stopped: its data and ${manifest} are missing. Set up this node with \`kubeadm join\` or \`kubeadm init\` first`,
    command: STATUS_COMMAND,
  };
}

function fenced({ by }: Fence): StoppedEtcd {
  if (by !== LOST_DATA)
    return { cause: `etcd is stopped: operation ${by} fenced this member`, command: REJOIN_COMMAND };
  return {
    cause: 'etcd is stopped: this host has lost its data',
    command: STATUS_COMMAND,
    otherwise: { when: 'for a new cluster', command: NEW_CLUSTER_COMMAND },
  };
}

function failure({ state, isWiped, missingPath, logCommand }: StoppedEtcdFacts): StoppedEtcd {
  if (isWiped !== true || missingPath !== undefined) return { cause: causeFrom(state), command: logCommand };
  return { cause: `this host is wiped, and ${causeFrom(state)}`, command: STATUS_COMMAND, isWiped };
}

/** Returns `undefined` if etcd may start without data, because the host is new. */
function missingData(
  path: string,
  { emptyStart, hasPeers, restoresByHand }: StoppedEtcdFacts,
): StoppedEtcd | undefined {
  if (emptyStart?.may === 'yes') return undefined;
  const found = (emptyStart && emptyStartText(emptyStart, path)) ?? `${path} is missing`;
  const cause = `etcd is stopped: ${found}`;
  if (restoresByHand === true) return { cause, command: STATUS_COMMAND };
  if (emptyStart?.may === 'unknown') {
    return {
      cause: `etcd waits: ${found}`,
      command: 'lifeboat doctor --all',
      otherwise: { when: 'for a new cluster', command: NEW_CLUSTER_COMMAND },
    };
  }
  const restore = PLAN_COMMAND;
  if (!hasPeers) return { cause, command: restore };
  return {
    cause,
    command: REJOIN_COMMAND,
    otherwise: { when: 'without quorum', command: restore },
  };
}

function causeFrom({ state, detail = '' }: EtcdState): string {
  const found = state === 'starting' ? 'etcd is starting' : 'etcd has failed';
  const [firstLine = ''] = detail.split('\n');
  return firstLine === '' ? found : `${found}: ${firstLine}`;
}

/** The explanation in one line, for `lifeboat status`. */
export function stoppedEtcdText({ cause, command, otherwise }: StoppedEtcd): string {
  if (otherwise === undefined) return `${cause}. Next: ${command}`;
  return `${cause}. Next: \`${command}\` (${otherwise.when}: \`${otherwise.command}\`)`;
}
