import { withoutFinalSlashes } from '../../base/text/final-slashes.ts';
import { formatCounted } from '../../base/text/units.ts';
import type { InstalledRecord } from '../../formats/host/installed-record.ts';
import { checkInstall, carryOutInstall, type AgentOutcome } from '../../host/install/install.ts';
import { planInstall, type InstallPlan } from '../../host/install/plan-install.ts';
import { readDistribution } from '../../host/install/read-distribution.ts';
import { carryOutUninstall, checkUninstall } from '../../host/install/uninstall.ts';
import type { Session } from '../session.ts';
import { confirmChange, requirePrompt, YES_OR_DRY_RUN } from '../terminal/confirm.ts';
import { formatFields, formatTable, indent } from '../terminal/table.ts';
import { activeRestore } from './active-restore.ts';

export interface HowOptions {
  readonly yes?: boolean;
  readonly dryRun?: boolean;
}

export interface InstallOptions extends HowOptions {
  readonly prefix: string;
  readonly unit: string;
  readonly user: string;
}

/**
 * Shows the changes, asks for confirmation, and installs.
 *
 * @throws {AgentError} `USAGE` without a terminal and `--yes`; the errors of the installation.
 */
export async function installOnHost(
  session: Session,
  options: InstallOptions,
  signal: AbortSignal,
): Promise<number> {
  const { programFile, userId, release } = session.surroundings;
  const { unit, user } = options;
  const prefix = withoutFinalSlashes(options.prefix) || options.prefix;
  const plan = await planInstall(await readDistribution(programFile), { prefix, unit, user }, signal);
  if (options.dryRun === true) {
    session.print({ dryRun: true, ...summaryOf(plan, release) }, () => installPlanText(plan, release));
    return 0;
  }
  await checkInstall({ userId, signal, activeRestore: () => activeRestore(signal) });
  if (options.yes !== true) {
    requirePrompt(session, options.yes, YES_OR_DRY_RUN);
    session.printText(installPlanText(plan, release));
    const removal =
      plan.stale.length === 0
        ? ''
        : `, and remove ${formatCounted(plan.stale.length, 'file')} of another release`;
    await confirmChange(session, {
      question: `Install on ${await session.thisHost()}${removal}?`,
      yes: false,
    });
  }
  const agent: AgentOutcome = await carryOutInstall(plan, release, signal);
  session.print({ dryRun: false, ...summaryOf(plan, release), agent }, () =>
    installedText(plan, release, agent),
  );
  return 0;
}

/**
 * Shows the files, asks for confirmation, and removes them.
 *
 * @throws {AgentError} as `installOnHost`.
 */
export async function uninstallFromHost(
  session: Session,
  options: HowOptions,
  signal: AbortSignal,
): Promise<number> {
  const { programFile, userId } = session.surroundings;
  const record = await checkUninstall(programFile, { userId, activeRestore: () => activeRestore(signal) });
  const { prefix, release, files } = record;
  if (options.dryRun === true) {
    session.print({ dryRun: true, release, prefix, files }, () => uninstallPlanText(record));
    return 0;
  }
  if (options.yes !== true) {
    requirePrompt(session, options.yes, YES_OR_DRY_RUN);
    session.printText(uninstallPlanText(record));
    const consequences = {
      action: `Stop the agent, and remove etcd-lifeboat ${release}`,
      hosts: await session.thisHost(),
      lost: 'no data: the snapshots and the configuration stay',
    };
    await confirmChange(session, { consequences, question: 'Remove these files?', yes: false });
  }
  await carryOutUninstall(record, signal);
  session.print({ dryRun: false, release, prefix, files }, () => uninstalledText(record));
  return 0;
}

function summaryOf(plan: InstallPlan, release: string): object {
  return {
    release,
    ...plan.input,
    createsUser: plan.createsUser,
    files: plan.files.map(({ path, change }) => ({ path, change })),
    removes: plan.stale,
  };
}

/** Lists the changes of an installation. Documentation files are only counted. */
function installPlanText(plan: InstallPlan, release: string): string[] {
  const { input, files, stale, createsUser } = plan;
  const isDocument = (path: string): boolean => path.includes('/share/doc/');
  const named = files.filter(({ path }) => !isDocument(path));
  const documents = files.filter(({ path }) => isDocument(path));
  const changed = documents.filter(({ change }) => change !== 'same').length;
  const rows = [
    ...named.map(({ path, change }) => [change === 'changed' ? 'replace' : change, path]),
    [changed === 0 ? 'same' : 'new', `${input.prefix}/share/doc/etcd-lifeboat (${documents.length} files)`],
    ...stale.map((path) => ['remove', path]),
  ];
  return [
    `Install etcd-lifeboat ${release} in ${input.prefix}`,
    '',
    ...indent(formatTable([{ header: 'FILE' }, { header: '' }], rows)),
    '',
    ...indent(
      formatFields([
        [
          'user',
          `${input.user} (${createsUser ? 'will be created as a system user without a shell' : 'exists'})`,
        ],
        ['etcd', `${input.unit} will not start while a restore runs`],
        [
          'configuration',
          '/etc/etcd-lifeboat, readable by root and the agent only; no file will be written there',
        ],
        [
          'agent',
          plan.hasSystemd ? AGENT_TEXT : 'systemd is not running: no unit will be enabled or started',
        ],
      ]),
    ),
  ];
}

const AGENT_TEXT =
  'lifeboat.service will be enabled, and started or restarted if /etc/etcd-lifeboat/config.yaml exists';

const OUTCOMES: Record<AgentOutcome, string> = {
  restarted: 'The agent was restarted.',
  started: 'The agent was started.',
  kept: 'Nothing changed. The agent keeps running.',
  'without-configuration': 'To set up the agent, run: lifeboat init',
  'no-systemd': 'systemd is not running: no unit was enabled or started.',
};

function installedText({ input, files }: InstallPlan, release: string, agent: AgentOutcome): string[] {
  const written = files.filter(({ change }) => change !== 'same').length;
  return [
    `Installed etcd-lifeboat ${release} in ${input.prefix}: ${written} files written, ${files.length - written} unchanged.`,
    OUTCOMES[agent],
  ];
}

function uninstallPlanText({ release, prefix, files }: InstalledRecord): string[] {
  const named = files.filter((path) => !path.includes('/share/doc/'));
  return [
    `Stop the agent and remove etcd-lifeboat ${release} from ${prefix}:`,
    ...indent(named),
    ...indent([`${prefix}/share/doc/etcd-lifeboat (${files.length - named.length} files)`]),
    '',
    ...KEPT_TEXT,
  ];
}

const KEPT_TEXT = [
  'Kept: etcd, its user, /etc/etcd-lifeboat/*.yaml, and /var/lib/etcd-lifeboat with the snapshots.',
];

function uninstalledText({ release, files }: InstalledRecord): string[] {
  return [`Removed etcd-lifeboat ${release}: ${files.length} files.`, ...KEPT_TEXT];
}
