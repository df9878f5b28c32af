import { shellWord } from '../../../base/text/shell-word.ts';
import { showUnit } from './show-unit.ts';
import type { UnitLaunch } from './unit-launch.ts';

/** Reads the state of a unit for `commandForBoot`. @throws {AgentError} as `showUnit`. */
export async function findBootCommand(
  unit: string,
  systemctl: string,
  signal: AbortSignal,
): Promise<string | undefined> {
  return commandForBoot(unit, await showUnit(unit, systemctl, signal));
}

/**
 * Returns the command that makes systemd start a unit at boot. Returns `undefined` if systemd does
 * that already, or if its answer is unknown.
 */
export function commandForBoot(
  unit: string,
  { fileState, startedBy }: Pick<UnitLaunch, 'fileState' | 'startedBy'>,
): string | undefined {
  const word = shellWord(unit);
  // Links below /run start the unit now, and are gone after a boot.
  if (fileState === 'enabled-runtime') return `systemctl enable ${word}`;
  if (fileState === 'masked') return `systemctl unmask ${word} && systemctl enable ${word}`;
  if (startedBy.length > 0) return undefined;
  if (fileState === 'static') return `systemctl add-wants multi-user.target ${word}`;
  return ['disabled', 'linked', 'indirect'].includes(fileState) ? `systemctl enable ${word}` : undefined;
}
