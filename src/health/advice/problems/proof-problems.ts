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
  const subject = `The proof of the restore on ${agent}`;
  if (repair !== undefined) return undefined;
  if (outcome === 'failed') return `${subject} found differences, which are repaired or accepted.`;
  if (outcome === 'running') return `${subject} still runs: ${message}.`;
  return outcome === 'passed' ? `${subject} passed.` : `${subject} could not be made: ${message}.`;
}
