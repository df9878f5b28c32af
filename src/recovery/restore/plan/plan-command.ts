import type { WantedPoint } from '../../../formats/log/point.ts';
import type { NextCommand } from '../../../formats/status/next-command.ts';
import { planWith, pointOptions } from '../../../health/advice/commands/commands.ts';
import type { PlanInput } from './plan-request.ts';

/** Returns the command for the same plan with this snapshot or point. Without the other options, it could be refused. */
export function planCommandFor(input: PlanInput, source: string | WantedPoint): NextCommand {
  const { reason, bumpRevision } = input;
  return planWith({
    ...(typeof source === 'string' ? { '--snapshot': source } : pointOptions(source)),
    '--discard-current': input.discardCurrent,
    '--allow-foreign': input.allowForeign,
    '--allow-newer-snapshot': input.allowNewerSnapshot,
    '--allow-untested-etcd': input.allowUntestedEtcd,
    '--disarm-alarms': input.disarmAlarms,
    '--no-bump-revision': bumpRevision === false,
    '--no-test-restore': input.testRestore === false,
    '--skip-hash-check': input.skipHashCheck,
    '--reason': reason,
    '--bump-revision': typeof bumpRevision === 'number' && String(bumpRevision),
    '--without': input.without,
  });
}
