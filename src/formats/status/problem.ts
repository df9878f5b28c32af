import * as z from 'zod';
import { agentName } from '../fields/identifiers.ts';

/** The IDs of the problems, the most urgent first. They are public: never rename or reuse one. */
export const PROBLEM_IDS = [
  'alarm-corrupt',
  'alarm-nospace',
  'quota-full',
  'members-disagree',
  'restore-differs',
  'fork',
  'two-clusters',
  'history-ended',
  'quota-nearly-full',
  'quota-unknown',
  'audit-unwritable',
  'audit-damaged',
  'offsite-read-only',
  'offsite-shared',
  'no-offsite-copy',
  'offsite-copy-lost',
  'backups-unchecked',
  'log-hole',
  'log-not-followed',
  'log-not-offsite',
  'log-no-base',
  'log-no-replay',
  'log-proof-failed',
  'log-window-cut',
  'log-stays-on-hosts',
] as const;
export type ProblemId = (typeof PROBLEM_IDS)[number];

/** One step of a repair. */
export const repairStep = z.object({
  what: z.string().max(2048),
  /** The agent on whose host to run the command. */
  host: agentName.optional(),
  /** One line for a shell, without a comment. */
  command: z.string().max(32_768).optional(),
});
export type RepairStep = z.infer<typeof repairStep>;

/** Something that an operator must repair, although all members may run. Nothing is green while there is one. */
export const problem = z.object({
  /** One of `PROBLEM_IDS`. A later release can add more. */
  id: z.string().max(64),
  /** `critical`: etcd refuses writes, or clients can read wrong data. */
  severity: z.enum(['warning', 'critical']),
  /** A few words, for a headline. */
  title: z.string(),
  /** The finding, with its values. */
  found: z.string(),
  /** The keys that it is about. The web page does not get them. */
  keys: z.array(z.string()).optional(),
  /** The hosts that report it. */
  hosts: z.array(agentName),
  /** The repair, in order. */
  steps: z.array(repairStep),
});
export type StatusProblem = z.infer<typeof problem>;
