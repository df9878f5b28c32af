import type { AgentError } from '../../../base/errors/agent-error.ts';
import { isUnanswered } from '../../../base/time/within-time.ts';
import type { CheckStatus, DoctorCheck } from '../../../formats/status/doctor-report.ts';

/** The ids of all checks, in display order. They are public: never rename or reuse one. */
export const CHECK_IDS = [
  'agent.running',
  'agent.config',
  'agent.state',
  'agent.socket',
  'agent.audit',
  'etcd.process',
  'etcd.settings',
  'etcd.names',
  'etcd.member',
  'etcd.binary',
  'etcd.certificate',
  'etcd.alarms',
  'etcd.quota',
  'etcd.agreement',
  'etcd.v2keys',
  'data.directory',
  'data.swap',
  'data.reflink',
  'supervisor.rights',
  'supervisor.sight',
  'supervisor.hold',
  'supervisor.boot',
  'supervisor.rejoin',
  'pod.manifest',
  'pod.parked',
  'pod.founding',
  'pod.files',
  'pod.etcdctl',
  'pod.upgrade',
  'restore.space',
  'restore.history',
  'mesh.certificate',
  'mesh.peer',
  'mesh.members',
  'mesh.clock',
  'snapshots.schedule',
  'snapshots.method',
  'snapshots.fresh',
  'snapshots.files',
  'snapshots.include',
  'snapshots.space',
  'snapshots.shared',
  'snapshots.offsite',
  'snapshots.log',
  'snapshots.loss',
  'monitoring.listener',
] as const;

export type CheckId = (typeof CHECK_IDS)[number];

export type Check = DoctorCheck & { readonly id: CheckId };

/** Passed. */
export function ok(id: CheckId, found: string): Check {
  return { id, status: 'ok', found };
}

/** Snapshots and restores work now, but this can cause a problem later. */
export function warn(id: CheckId, found: string, hint: string): Check {
  return { id, status: 'warn', found, hint };
}

/** A snapshot or a restore would fail, or give a wrong result. */
export function fail(id: CheckId, found: string, hint: string): Check {
  return { id, status: 'fail', found, hint };
}

/** A time limit has passed. That proves no failure, and must not look like a success. */
export function unanswered(id: CheckId, why: string): Check {
  const hint =
    'Run `lifeboat doctor` on that host. If it gets no answer, check the load, the disks and the network there.';
  return warn(id, `unknown: ${why}`, hint);
}

/** A failure, unless the error is a timeout. */
export function checkOfError(id: CheckId, error: AgentError): Check {
  return isUnanswered(error) ? unanswered(id, error.message) : fail(id, error.message, error.hint);
}

/** Not checked, with the reason. */
export function skipped(id: CheckId, why: string): Check {
  return { id, status: 'skipped', found: why };
}

/** Adds the subject of a check that runs once for each peer or path. */
export function withSubject(subject: string, check: Check): Check {
  return { ...check, subject };
}

const SEVERITY: Readonly<Record<CheckStatus, number>> = { fail: 3, warn: 2, ok: 1, skipped: 0 };

/** Combines several results into one: all findings with the worst status, joined. */
export function worstOf(id: CheckId, checks: readonly Check[]): Check {
  const sorted = [...checks].sort((left, right) => SEVERITY[right.status] - SEVERITY[left.status]);
  const [worst] = sorted;
  if (worst === undefined) return skipped(id, 'there is nothing to check');
  const worstOnes = sorted.filter(({ status }) => status === worst.status);
  const hint = [...new Set(worstOnes.flatMap((check) => check.hint ?? []))].join(' ');
  return {
    id,
    status: worst.status,
    found: worstOnes.map(({ found }) => found).join('; '),
    ...(hint === '' ? {} : { hint }),
  };
}
