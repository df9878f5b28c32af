import { shellCommand } from '../../base/shell-word.ts';
import type { WantedPoint } from '../../formats/point.ts';
import { PLAN_COMMAND, pointOptions } from '../../health/advice/commands.ts';
import type { PlanInput } from './plan/plan-request.ts';

/** Returns the command for the same plan with this snapshot or point. Without the other options, it could be refused. */
export function planCommandFor(input: PlanInput, source: string | WantedPoint): string {
  const { reason, bumpRevision } = input;
  const switches = {
    '--discard-current': input.discardCurrent,
    '--allow-foreign': input.allowForeign,
    '--allow-newer-snapshot': input.allowNewerSnapshot,
    '--allow-untested-etcd': input.allowUntestedEtcd,
    '--disarm-alarms': input.disarmAlarms,
    '--no-bump-revision': bumpRevision === false,
    '--no-test-restore': input.testRestore === false,
    '--skip-hash-check': input.skipHashCheck,
  };
  const options = [
    ...(typeof source === 'string' ? ['--snapshot', source] : pointOptions(source)),
    ...Object.entries(switches).flatMap(([name, isOn]) => (isOn === true ? [name] : [])),
    ...(reason === undefined ? [] : ['--reason', reason]),
    ...(typeof bumpRevision === 'number' ? ['--bump-revision', String(bumpRevision)] : []),
    ...input.without.flatMap((agent) => ['--without', agent]),
  ];
  return `${PLAN_COMMAND} ${shellCommand(options)}`;
}
