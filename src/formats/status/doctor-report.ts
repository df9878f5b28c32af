import * as z from 'zod';
import { agentName, isoTime } from '../fields/identifiers.ts';
import { atRisk } from '../log/log-status.ts';
import { repairStep } from './problem.ts';

export const MAX_HINT_LENGTH = 2048;

const status = z.enum(['ok', 'warn', 'fail', 'skipped']);

/** One finding of `lifeboat doctor`. */
export const doctorCheck = z.object({
  /** Stable: `data.directory`. docs/cli.md lists them. */
  id: z.string().max(64),
  /** The subject of the check, for example a peer or a path. */
  subject: z.string().max(4096).optional(),
  status,
  /** The finding, as a sentence. */
  found: z.string().max(8192),
  /** The next step for the operator, with the command. */
  hint: z.string().max(MAX_HINT_LENGTH).optional(),
  /** The steps in `hint`, if the finding is one of the `problems` of the status. */
  steps: z.array(repairStep).max(128).optional(),
  /** Only in `snapshots.loss`. */
  atRisk: atRisk.optional(),
});
export type DoctorCheck = z.infer<typeof doctorCheck>;
export type CheckStatus = z.infer<typeof status>;

/** The findings on one host. */
export const hostReport = z.object({
  agent: agentName,
  release: z.string().max(64).optional(),
  /**
   * Where the checks ran: in the agent, or in the command with the rights of its user. `nobody`:
   * the host is unreachable.
   */
  by: z.enum(['agent', 'command', 'nobody']),
  user: z.string().max(256),
  checkedAt: isoTime,
  checks: z.array(doctorCheck).max(256),
});
export type HostReport = z.infer<typeof hostReport>;

/** The result of `lifeboat doctor`: the worst status, and the report of each host. */
export const doctorReport = z.object({
  status: z.enum(['ok', 'warn', 'fail']),
  hosts: z.array(hostReport).min(1).max(64),
});
export type DoctorReport = z.infer<typeof doctorReport>;

/** Result of `host.clock`: the time of the host, in milliseconds since the epoch. */
export const clockAnswer = z.object({ nowMs: z.number() });

/** Combines the reports of several hosts. Skipped checks do not affect the status. */
export function reportOf(hosts: readonly HostReport[]): DoctorReport {
  const found = new Set(hosts.flatMap(({ checks }) => checks.map((check) => check.status)));
  return { status: found.has('fail') ? 'fail' : found.has('warn') ? 'warn' : 'ok', hosts: [...hosts] };
}
