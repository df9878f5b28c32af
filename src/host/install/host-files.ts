import { isAbsolute, relative } from 'node:path';
import { HELPER_DONE, helperNameOf, helperSocketOf, UNIT_REQUESTS } from '../supervisor/control-helper.ts';
import { polkitRuleText } from './adapt-unit.ts';
import type { HostAbilities } from './host-abilities.ts';
import type { InstallFile } from './install-layout.ts';

/** How the etcd of a host runs. The packaged units are for `etcd.service`, the user `etcd` and `/var/lib/etcd`. */
export interface HostNeeds extends HostAbilities {
  /** The unit of etcd, if systemd runs it. */
  readonly etcdUnit: string | undefined;
  /** The unit of its agent. */
  readonly agentUnit: string;
  /** The user of etcd. */
  readonly user: string;
  /** The operator runs the agent as root. Otherwise it runs as the user of etcd. */
  readonly isRootByChoice: boolean;
  /** Set if the kubelet runs etcd. `lifeboat` is the command with its configuration. */
  readonly kubelet?: { readonly unit: string; readonly lifeboat: readonly string[] } | undefined;
  /** The unit of the engine's API, if etcd runs in a container. */
  readonly engineSocket?: string | undefined;
  /** The agent does not control etcd, so the data of etcd is read-only for it. */
  readonly onlyReads?: boolean;
  readonly controlSocket: string;
  /** The files that an earlier run wrote. */
  readonly existing: readonly string[];
  /** Where the agent must write, apart from its own directories. */
  readonly directories: readonly string[];
}

/** The texts of the packaged files, by name. */
export type UnitTemplates = ReadonlyMap<string, string>;

const PACKAGED_DATA = '/var/lib/etcd';
/** A directory directly in one that `ProtectSystem=full` makes read-only. */
const IN_SYSTEM = /^\/(?:etc|usr|boot|efi)\/[^/]+/;
/** What `ProtectHome=` covers. */
const HOMES = ['/home', '/root', '/run/user'];
const HEAD = '# Written by `lifeboat init`. Put your own settings into another file.\n';

/**
 * What root needs for files of other users (CHOWN, FOWNER, DAC_OVERRIDE) and for their open files in /proc (SYS_PTRACE,
 * DAC_READ_SEARCH). See "The agent as root" in docs/security.md.
 */
const CAPABILITIES_OF_ROOT =
  'CapabilityBoundingSet=CAP_CHOWN CAP_FOWNER CAP_DAC_OVERRIDE CAP_DAC_READ_SEARCH CAP_SYS_PTRACE';

/** To start and stop the etcd of another user in a rejoin. */
const CAPABILITIES_FOR_OTHER_USER = 'CAP_KILL CAP_SETUID CAP_SETGID';

/**
 * Returns the files that a host needs besides the packaged ones: settings of the agent's unit, the drop-in that blocks etcd
 * during a restore, and the right to start and stop etcd. Empty for Debian's etcd.
 */
export function hostFiles(needs: HostNeeds, templates: UnitTemplates): InstallFile[] {
  const helper = helperFiles(needs);
  const rights = helper.length > 0 ? helper : polkitRule(needs, templates);
  return [...agentDropIn(needs), ...holdDropIn(needs, templates), ...kubeletDropIn(needs), ...rights].map(
    ({ path, text }) => ({
      path,
      mode: 0o644,
      content: { text },
    }),
  );
}

interface TextFile {
  readonly path: string;
  readonly text: string;
}

/** Returns the path of the drop-in for the unit of the agent. */
export function agentDropInPath(agentUnit: string): string {
  return `/etc/systemd/system/${agentUnit}.d/50-lifeboat-init.conf`;
}

function agentDropIn(needs: HostNeeds): TextFile[] {
  const path = agentDropInPath(needs.agentUnit);
  const settings = [
    ...rightsSettings(needs),
    ...(needs.hasReliableNotify ? [] : settingsWithoutNotify(needs.controlSocket)),
  ];
  const helped = unitForHelper(needs);
  const socket = helped === undefined ? needs.engineSocket : `${helperNameOf(helped)}.socket`;
  const lines = [
    ...(socket === undefined ? [] : ['[Unit]', `Wants=${socket}`, `After=${socket}`]),
    ...(settings.length === 0 ? [] : ['[Service]', ...settings]),
  ];
  // An earlier file loses the settings that the host no longer needs.
  if (lines.length === 0 && !needs.existing.includes(path)) return [];
  return [{ path, text: HEAD + lines.map((line) => `${line}\n`).join('') }];
}

function rightsSettings(needs: HostNeeds): string[] {
  const { kubelet, engineSocket, directories, onlyReads } = needs;
  if (kubelet !== undefined) return staticPodSettings(needs);
  const user = engineSocket === undefined ? userSettings(needs) : CONTAINER_USER;
  if (onlyReads === true)
    return [...user, 'ProtectHome=read-only', 'ReadWritePaths=', ...pathSettings(directories)];
  // Who can use the engine can run anything as root. See also `staticPodSettings`.
  if (engineSocket !== undefined) return [...user, ...loosePathSettings(directories)];
  return [
    ...user,
    ...pathSettings(writableRoots(directories).filter((directory) => directory !== PACKAGED_DATA)),
  ];
}

const CONTAINER_USER = [
  'User=root',
  "# KILL, SETUID and SETGID: to run the etcd of the container's image as another user.",
  `${CAPABILITIES_OF_ROOT} ${CAPABILITIES_FOR_OTHER_USER}`,
];

/** Returns the path of the drop-in that runs `member check-data` before the kubelet. */
export function kubeletDropInPath(unit: string): string {
  return `/etc/systemd/system/${unit}.d/50-lifeboat-hold.conf`;
}

function kubeletDropIn({ kubelet }: HostNeeds): TextFile[] {
  if (kubelet === undefined) return [];
  const lines = [
    '# Parks the manifests of the control plane if this node has lost the data of etcd.',
    '# The kubelet starts in any case: also if the check fails, hangs or is not installed.',
    '[Service]',
    // With KILL, timeout(1) ends itself too, and does not wait for a process that a disk blocks.
    `ExecStartPre=-/usr/bin/timeout -s KILL 30 ${kubelet.lifeboat.map(unitWord).join(' ')} member check-data`,
  ];
  return [{ path: kubeletDropInPath(kubelet.unit), text: `${HEAD}${lines.join('\n')}\n` }];
}

/** A word of a command in a unit file. */
function unitWord(word: string): string {
  return `"${word.replaceAll(/["\\]/g, '\\$&').replaceAll(/[%$]/g, '$&$&')}"`;
}

function pathSettings(writable: readonly string[]): string[] {
  return writable.length === 0 ? [] : [`ReadWritePaths=${writable.map(unitPath).join(' ')}`];
}

/**
 * Who can write a manifest can run anything as root, so a tighter unit would protect nothing.
 *
 * The unit has no order with kubelet.service. An agent that resumes a restore waits for the kubelet, and parked
 * manifests need no agent at boot.
 */
function staticPodSettings({ directories }: HostNeeds): string[] {
  return [
    'User=root',
    '# KILL: to end pods while the kubelet is down. SYS_ADMIN and @mount: to copy etcd from its image.',
    `${CAPABILITIES_OF_ROOT} CAP_KILL CAP_SYS_ADMIN`,
    'SystemCallFilter=@mount',
    ...loosePathSettings(directories),
  ];
}

/**
 * Keeps directories writable that someone removes, and that a kubelet or an engine makes again. A
 * directory in `ReadWritePaths=` is a mount, which ends with the directory.
 */
export function loosePathSettings(directories: readonly string[]): string[] {
  const writable = directories.flatMap((path) => IN_SYSTEM.exec(path) ?? []);
  const unused = HOMES.filter((home) => !directories.some((path) => isBelow(path, home)));
  const homes =
    unused.length === HOMES.length
      ? ['ProtectHome=read-only']
      : ['ProtectHome=no', `ReadOnlyPaths=${unused.map(unitPath).join(' ')}`];
  return ['ProtectSystem=full', ...homes, 'ReadWritePaths=', ...pathSettings([...new Set(writable)])];
}

function userSettings({ user, isRootByChoice }: HostNeeds): string[] {
  if (user === 'root') return ['User=root', CAPABILITIES_OF_ROOT];
  // `User=` stays in the operator's file, so that removing that file ends the choice.
  if (isRootByChoice) return [`${CAPABILITIES_OF_ROOT} ${CAPABILITIES_FOR_OTHER_USER}`];
  return user === 'etcd' ? [] : [`User=${user}`];
}

/** A lost notification would fail the start, or let the watchdog kill a healthy agent during a restore. */
function settingsWithoutNotify(controlSocket: string): string[] {
  const socket = unitWord(controlSocket);
  return [
    '# systemd before 246 loses notifications. The agent is ready when its socket exists, and has no watchdog.',
    'Type=simple',
    'NotifyAccess=none',
    'WatchdogSec=0',
    `ExecStartPre=-/bin/rm -f ${socket}`,
    // Not `kill -0`: it fails while the new process still belongs to root.
    `ExecStartPost=/bin/sh -c 'until [ -S "$$0" ]; do [ -d /proc/$$MAINPID ] || exit 1; sleep 0.2; done' ${socket}`,
  ];
}

/** Returns the unit of etcd if the agent controls it through the helper. A host that has a helper keeps it. */
function unitForHelper({
  etcdUnit,
  user,
  isRootByChoice,
  hasPolkitRules,
  existing,
}: HostNeeds): string | undefined {
  if (etcdUnit === undefined || user === 'root' || isRootByChoice) return undefined;
  const hasHelper = existing.includes(`/etc/systemd/system/${helperNameOf(etcdUnit)}.socket`);
  return hasHelper || !hasPolkitRules ? etcdUnit : undefined;
}

function helperFiles(needs: HostNeeds): TextFile[] {
  const etcdUnit = unitForHelper(needs);
  if (etcdUnit === undefined) return [];
  return Object.entries(helperUnits({ ...needs, etcdUnit })).map(([name, text]) => ({
    path: `/etc/systemd/system/${name}`,
    text: HEAD + text,
  }));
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
function polkitRule({ etcdUnit, user, isRootByChoice }: HostNeeds, templates: UnitTemplates): TextFile[] {
  if (etcdUnit === undefined || user === 'root' || isRootByChoice) return [];
  if (user === 'etcd' && isPackagedUnit(etcdUnit)) return [];
  const text = polkitRuleText(templates.get('50-etcd-lifeboat.rules') ?? '', { unit: etcdUnit, user });
  const name = etcdUnit.replace(/\.service$/, '');
  return [{ path: `/etc/polkit-1/rules.d/50-lifeboat-${name}.rules`, text }];
}

function isPackagedUnit(unit: string): boolean {
  return /^etcd(@.+)?\.service$/.test(unit);
}

interface HelperNeeds {
  readonly etcdUnit: string;
  readonly agentUnit: string;
  /** The only user, besides root, who may connect. */
  readonly user: string;
}

/**
 * Returns the units, by name, that let a user start and stop one unit without polkit. systemd runs the service as root for
 * each connection. The service compares one line with a fixed list, and never passes that line on.
 */
function helperUnits({ etcdUnit, agentUnit, user }: HelperNeeds): Record<string, string> {
  const name = helperNameOf(etcdUnit);
  const description = `Description=Lets etcd-lifeboat start and stop ${etcdUnit}`;
  const cases = Object.entries(UNIT_REQUESTS).map(
    ([request, args]) => `    ${request}) systemctl ${args.join(' ')} "$$0";; \\`,
  );
  return {
    [`${name}.socket`]: `[Unit]
${description}
PartOf=${agentUnit}
[Socket]
ListenStream=${helperSocketOf(etcdUnit)}
SocketUser=${user}
SocketMode=0600
RemoveOnStop=yes
Accept=yes
`,
    [`${name}@.service`]: `[Unit]
${description}
CollectMode=inactive-or-failed
[Service]
ExecStart=-/bin/sh -c 'read -r request; case "$$request" in \\
${cases.join('\n')}
    *) echo unknown request; false;; \\
  esac && echo ${HELPER_DONE}' ${etcdUnit.replaceAll('\\', '\\\\')}
StandardInput=socket
StandardOutput=socket
StandardError=socket
RuntimeMaxSec=30
CapabilityBoundingSet=
NoNewPrivileges=yes
ProtectSystem=strict
ProtectHome=yes
RestrictAddressFamilies=AF_UNIX
`,
  };
}
