import { isAbsolute, relative } from 'node:path';
import { polkitRuleText } from './adapt-unit.ts';
import type { InstallFile } from './install-layout.ts';

/** How the etcd of a host runs. The packaged units are for `etcd.service`, the user `etcd` and `/var/lib/etcd`. */
export interface HostNeeds {
  /** The unit of etcd, if systemd runs it. */
  readonly etcdUnit: string | undefined;
  /** The unit of its agent. */
  readonly agentUnit: string;
  /** The user of both. */
  readonly user: string;
  /** Where the agent must write, apart from its own directories. */
  readonly directories: readonly string[];
}

/** The texts of the packaged files, by name. */
export type UnitTemplates = ReadonlyMap<string, string>;

const PACKAGED_DATA = '/var/lib/etcd';
const HEAD = '# Written by `lifeboat init`. Put your own settings into another file.\n';

/**
 * What root needs for files of other users (CHOWN, FOWNER, DAC_OVERRIDE) and for their open files in /proc (SYS_PTRACE,
 * DAC_READ_SEARCH). See "The agent as root" in docs/security.md.
 */
const CAPABILITIES_OF_ROOT =
  'CapabilityBoundingSet=CAP_CHOWN CAP_FOWNER CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH CAP_SYS_PTRACE';

/**
 * Returns the files that a host needs besides the packaged ones: settings of the agent's unit, the drop-in that blocks etcd
 * during a restore, and the right to start and stop etcd. Empty for Debian's etcd.
 */
export function hostFiles(needs: HostNeeds, templates: UnitTemplates): InstallFile[] {
  return [...agentDropIn(needs), ...holdDropIn(needs, templates), ...polkitRule(needs, templates)].map(
    ({ path, text }) => ({ path, mode: 0o644, content: { text } }),
  );
}

interface TextFile {
  readonly path: string;
  readonly text: string;
}

function agentDropIn({ agentUnit, user, directories }: HostNeeds): TextFile[] {
  const writable = writableRoots(directories).filter((path) => path !== PACKAGED_DATA);
  const settings = [
    ...(user === 'etcd' ? [] : [`User=${user}`]),
    ...(user === 'root' ? [CAPABILITIES_OF_ROOT] : []),
    ...(writable.length === 0 ? [] : [`ReadWritePaths=${writable.map(unitPath).join(' ')}`]),
  ];
  if (settings.length === 0) return [];
  const text = `${HEAD}[Service]\n${settings.join('\n')}\n`;
  return [{ path: `/etc/systemd/system/${agentUnit}.d/50-lifeboat-init.conf`, text }];
}

/** Returns the directories that must exist when the agent starts, so that systemd can make them writable. */
export function writableRoots(directories: readonly string[]): string[] {
  return [...new Set(directories.map((path) => (isBelow(path, PACKAGED_DATA) ? PACKAGED_DATA : path)))];
}

/** Reports whether a path is a directory or in it. */
export function isBelow(path: string, directory: string): boolean {
  const way = relative(directory, path);
  return way !== '..' && !way.startsWith('../') && !isAbsolute(way);
}

/** A path in a unit file (systemd.syntax(7)). A missing directory does not prevent the start. */
function unitPath(path: string): string {
  const escaped = path.replaceAll('%', '%%');
  return /[\s"'\\]/.test(escaped) ? `"-${escaped.replaceAll(/["\\]/g, '\\$&')}"` : `-${escaped}`;
}

/** The packages contain the drop-in for `etcd.service` and `etcd@….service`. */
function holdDropIn({ etcdUnit }: HostNeeds, templates: UnitTemplates): TextFile[] {
  if (etcdUnit === undefined || isPackagedUnit(etcdUnit)) return [];
  const [, template] = /^([^@]+@).+\.service$/.exec(etcdUnit) ?? [];
  const unit = template === undefined ? etcdUnit : `${template}.service`;
  const text = templates.get(template === undefined ? 'etcd-hold.conf' : 'etcd-hold@.conf') ?? '';
  return [{ path: `/etc/systemd/system/${unit}.d/50-lifeboat-hold.conf`, text }];
}

/** Root needs no rule, and the packages contain the one for the user `etcd`. */
function polkitRule({ etcdUnit, user }: HostNeeds, templates: UnitTemplates): TextFile[] {
  if (etcdUnit === undefined || user === 'root') return [];
  if (user === 'etcd' && isPackagedUnit(etcdUnit)) return [];
  const text = polkitRuleText(templates.get('50-etcd-lifeboat.rules') ?? '', { unit: etcdUnit, user });
  const name = etcdUnit.replace(/\.service$/, '');
  return [{ path: `/etc/polkit-1/rules.d/50-lifeboat-${name}.rules`, text }];
}

function isPackagedUnit(unit: string): boolean {
  return /^etcd(@.+)?\.service$/.test(unit);
}
