import * as z from 'zod';
import { agentName, isoTime, revision, versionText } from '../fields/identifiers.ts';
import { atRisk, coveredList, recoveryVerdict } from '../log/log-status.ts';
import { restoreProof } from '../log/restore-proof.ts';
import { operationView } from '../recovery/operation-view.ts';
import { proposal } from '../recovery/plan.ts';
import { hostVitals } from './host-vitals.ts';
import { problem } from './problem.ts';
import { activity, timeline } from './timeline.ts';

/** Result of `host.summary`: what a person wants to know first about one host. */
export const hostSummary = z.object({
  agent: agentName,
  /** `no quorum`: etcd runs, but has no leader. `no answer`: it runs, and its quorum is unknown. */
  member: z.enum([
    'leader',
    'follower',
    'learner',
    'no quorum',
    'no answer',
    'fenced',
    'starting',
    'stopped',
    'failed',
  ]),
  /** Set while the member joins the cluster, and for the first seconds of a start. */
  underWay: z.enum(['joining', 'starting']).optional(),
  revision: revision.optional(),
  /** When the newest snapshots on this host were taken. */
  newestVerifiedAt: isoTime.optional(),
  newestBootedAt: isoTime.optional(),
  /** When a snapshot on this host last passed a test restore. */
  testedAt: isoTime.optional(),
  /** Which snapshots and copies exist, although the age of their data is unknown. */
  undated: z
    .array(z.enum(['verified', 'booted', 'offsite']))
    .max(3)
    .optional(),
  /** The time of the data in the newest off-site copy. */
  offsiteDataAt: isoTime.optional(),
  /** In a cluster's status, only on hosts with the data of that cluster. Missing from agents of earlier releases. */
  atRisk: atRisk.optional(),
  /** Missing from agents of earlier releases. */
  recovery: recoveryVerdict.optional(),
  /** Only on the host whose database a restore took. Missing while it is among the problems. */
  proof: restoreProof.optional(),
  /** From the log on this host. */
  covered: coveredList.optional(),
  /** The snapshots that this host took, by hour and day. */
  activity: activity.optional(),
  /** Missing from agents of earlier releases. */
  vitals: hostVitals.optional(),
});
export type HostSummary = z.infer<typeof hostSummary>;

/** Result of `host.fingerprint`: cheap to compute, so that others can ask often. */
export const hostFingerprint = z.object({
  agent: agentName,
  /** Changes when `host.summary` or `host.facts` would change, except for the fields below. */
  fingerprint: z.string().max(1024),
  ...hostSummary.pick({ revision: true, atRisk: true, covered: true }).shape,
});
export type HostFingerprint = z.infer<typeof hostFingerprint>;

/** The release of an agent, from its greeting. Missing if the agent is not connected. */
const release = versionText.optional();

/** Result of `cluster.status`, from the facts of all hosts. */
export const clusterStatus = z.object({
  at: isoTime,
  /** One sentence, for example `The cluster works: 2 of 3 members serve.` */
  headline: z.string(),
  /** What the headline leaves open. */
  doubt: z.string().optional(),
  /** An agent may not stop or start its etcd. */
  restoresByHand: z.boolean().optional(),
  quorum: z.enum(['yes', 'no', 'unknown']),
  /** One sentence about what would be lost with all disks. */
  offsite: z.string(),
  /** The same as a number. */
  atRisk: atRisk.optional(),
  /** The times to which the log on any host can go back. Missing without a log. */
  covered: coveredList.optional(),
  hosts: z.array(
    hostSummary.omit({ activity: true, vitals: true }).extend({
      release,
      /** The host has no data of etcd, or only the empty log of a start without any. */
      isWiped: z.boolean().optional(),
    }),
  ),
  /** The restore or undo that runs or is stuck, or else the newest one that ended within a day. */
  operation: operationView.optional(),
  timeline,
  /** Hosts whose agent does not respond. */
  silent: z.array(
    z.object({
      agent: agentName,
      message: z.string(),
      release,
      /** The agent whose new key prevents the connection: this silent one, or the one that asked. */
      reinstalled: agentName.optional(),
    }),
  ),
  /** One sentence for each thing that the agents are doing by themselves. Nothing is green meanwhile. */
  inProgress: z.array(z.string()).optional(),
  /** The hosts that are expected back without a command. People get no advice for them yet. */
  awaited: z.array(agentName).optional(),
  /** The most urgent first. Missing if there are none. */
  problems: z.array(problem).optional(),
  /** What to do next, the least destructive action first. */
  proposals: z.array(proposal),
});
export type ClusterStatus = z.infer<typeof clusterStatus>;
