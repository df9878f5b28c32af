import { formatCounted } from '../../../base/text/units.ts';
import type { RestoreProof } from '../../../formats/log/restore-proof.ts';
import { commandText } from '../../../formats/status/next-command.ts';
import type { RepairStep } from '../../../formats/status/problem.ts';
import type { KnownProblem, ReportingHost } from './problem-facts.ts';

type Host = Pick<ReportingHost, 'agent' | 'proof'>;

/** Returns the problem of a restore whose data differs from a replay of the log. Pure. */
export function proofProblems({ agent: host, proof }: Host): KnownProblem[] {
  if (proof?.repair === undefined) return [];
  const { restoredId, replayedId: arg, keys, hasMoreKeys, others } = proof.repair;
  const ofKeys = `${hasMoreKeys ? 'more than ' : ''}${formatCounted(keys.length, 'key')} still ${keys.length === 1 ? 'has' : 'have'} a wrong value`;
  const write: RepairStep = {
    what: 'Write the values of the log. A key that a client has written since the restore stays as it is',
    host,
    command: commandText({ name: 'snapshot restore-keys', arg, options: { '--instead-of': restoredId } }),
  };
  const byHand: RepairStep = {
    what: `Correct the leases, users and roles with etcdctl. Snapshot ${arg} has the right ones. Then end this problem`,
    host,
    command: commandText({ name: 'snapshot unpin', arg }),
  };
  return [
    {
      id: 'restore-differs',
      severity: 'critical',
      title: 'The restored data differs from the log',
      found: `Restore ${proof.operation} took the database of ${host}. A replay of the log shows that ${[keys.length > 0 ? ofKeys : [], others].flat().join('; ')}`,
      keys,
      hosts: [host],
      steps: [keys.length > 0 ? write : [], others.length > 0 ? byHand : []].flat(),
    },
  ];
}

/** Returns a sentence about a proof that needs no repair. */
export function proofText(agent: string, { outcome, message, repair }: RestoreProof): string | undefined {
  if (repair !== undefined) return undefined;
  if (outcome === 'running') return `${agent} is comparing the restored values with the log: ${message}.`;
  if (outcome === 'passed') return 'The restored values were compared with the log, and are equal.';
  return outcome === 'failed'
    ? 'Some restored values differed from the log. You have repaired or accepted them.'
    : `${agent} could not compare the restored values with the log: ${message}.`;
}
