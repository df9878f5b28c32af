import { AgentError } from '../../base/errors/agent-error.ts';
import type { InstallInput } from './install-input.ts';

/** The first line of a unit file that `lifeboat install` wrote. The .deb's preinst looks for it. */
const MARK = '# Installed by `lifeboat install`; `lifeboat uninstall` removes it.\n';

/** Adapts a unit of the agent to the prefix of the program and to the user of etcd. */
export function agentUnitText(text: string, { prefix, user }: InstallInput): string {
  const withReload = replaced(text, 'ExecReload=/usr/bin/lifeboat ', `ExecReload=${prefix}/bin/lifeboat `);
  return serviceUnitText(replaced(withReload, '\nUser=etcd\n', `\nUser=${user}\n`), prefix);
}

/** Adapts a unit to the prefix of the program. */
export function serviceUnitText(text: string, prefix: string): string {
  const withProgram = replaced(text, 'ExecStart=/usr/bin/lifeboat ', `ExecStart=${prefix}/bin/lifeboat `);
  return MARK + withProgram.replaceAll('file:///usr/share/doc/', `file://${prefix}/share/doc/`);
}

/** Returns the prefix in an installed unit of the agent. `undefined` if `lifeboat install` did not write the unit. */
export function installedPrefixOf(unitText: string): string | undefined {
  if (!unitText.startsWith(MARK)) return undefined;
  return /^ExecStart=(\S+)\/bin\/lifeboat /m.exec(unitText)?.[1];
}

/** Adapts the polkit rule to the user and the unit of etcd. */
export function polkitRuleText(text: string, { unit, user }: Pick<InstallInput, 'unit' | 'user'>): string {
  const withUser = replaced(text, 'subject.user === "etcd"', `subject.user === ${JSON.stringify(user)}`);
  if (/^etcd(@[A-Za-z0-9:_.\\-]+)?\.service$/.test(unit)) return withUser;
  const lookup = /\/\^etcd.*\$\/\.test\(action\.lookup\("unit"\)\)/;
  if (!lookup.test(withUser)) throw unexpected('the unit in the polkit rule');
  return withUser.replace(lookup, () => `action.lookup("unit") === ${JSON.stringify(unit)}`);
}

/** @throws {AgentError} `INTERNAL` if the file does not contain `from`: it does not match this release. */
function replaced(text: string, from: string, to: string): string {
  if (!text.includes(from)) throw unexpected(from.trim());
  return text.replace(from, () => to);
}

function unexpected(what: string): AgentError {
  return new AgentError('INTERNAL', `cannot adapt the file: ${what} not found`);
}
