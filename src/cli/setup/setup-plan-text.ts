import type { InstallPlan } from '../../host/install/plan-install.ts';
import { setupChangesAgent, setupInstalls, type SetupPlan } from '../../host/install/plan-setup.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { verbatim } from '../terminal/printable.ts';
import { formatFields, indent, type Field } from '../terminal/table.ts';
import { backupFields, offsiteText } from './backup-fields.ts';
import { changedLines } from './changed-lines.ts';
import type { ChosenConfig } from './choose-config.ts';

/** What `init` or `join` is about to do. */
export interface PlannedSetup {
  readonly plan: SetupPlan;
  readonly chosen: ChosenConfig;
  /** The present texts of `filesToCompare`, by path. A file that cannot be read is missing. */
  readonly presentTexts: ReadonlyMap<string, string>;
  readonly isJoin: boolean;
}

type PlannedFile = SetupPlan['files'][number];

/** Returns the files whose change is shown as a diff. The CA and the credentials of a bucket never are. */
export function filesToCompare(plan: SetupPlan, { extraFiles }: ChosenConfig): PlannedFile[] {
  return [...(plan.installation?.files ?? []), ...plan.files].filter(
    ({ path, change, content }) =>
      change === 'changed' && 'text' in content && !extraFiles.some((file) => file.path === path),
  );
}

/**
 * Shows what was found, what will be backed up, what changes, and what needs a look.
 *
 * @param isWhole - Begins with the content of each file.
 */
export function setupPlanText(setup: PlannedSetup, isWhole: boolean): string[] {
  const { plan, chosen } = setup;
  const diffs = diffsOf(setup);
  const remarks = [...chosen.remarks, ...otherUnitText(plan)];
  return [
    ...(isWhole ? wholeFilesText(plan, chosen) : []),
    ...formatFields([
      ...settingsFields(setup, diffs.has(chosen.path)),
      ['agent', agentText(plan, chosen)],
      ...changeFields(plan, diffs),
      ['all details', isWhole ? undefined : 'repeat with --dry-run'],
    ]),
    ...[...diffs].flatMap(([path, lines]) => ['', `${path} will change:`, ...diffText(lines)]),
    ...(remarks.length === 0 ? [] : ['', 'Please check:', ...indent(remarks)]),
  ];
}

/** The name of the agent stands in the question, because an operator can have terminals on several hosts. */
export function setupQuestion({ config }: ChosenConfig): string {
  return `Set this up on ${config.agent.name} (this host)?`;
}

/** Formats the result of `changedLines`. */
export function diffText(lines: readonly string[]): string[] {
  return indent(verbatim(lines));
}

/** Without this line, the operator would think that npm has upgraded the agent. */
export function otherUnitText({ otherUnit }: SetupPlan): string[] {
  if (otherUnit === undefined) return [];
  return [`${otherUnit} exists and stays. The agent runs the program that it names, not a copy of this one.`];
}

/** A file that only gets another mode or group has no diff. */
function diffsOf({ plan, chosen, presentTexts }: PlannedSetup): Map<string, string[]> {
  const diffs = new Map<string, string[]>();
  for (const { path, content } of filesToCompare(plan, chosen)) {
    const present = presentTexts.get(path);
    const lines = present !== undefined && 'text' in content ? changedLines(present, content.text) : [];
    if (lines.length > 0) diffs.set(path, lines);
  }
  return diffs;
}

/** @param hasDiff - Options change only the off-site settings of an existing file, so the others are left out. */
function settingsFields({ plan, chosen, isJoin }: PlannedSetup, hasDiff: boolean): Field[] {
  const { config, found } = chosen;
  const { memberName, dataDir, owner = plan.etcdAccount.user } = config.etcd;
  const members = [`${memberName} (this host)`, ...(found?.otherMembers ?? [])];
  const { description } = configuredKind(config);
  const offsite: Field = ['off-site', offsiteText(config.snapshots, { isJoin, namesStore: !hasDiff })];
  if (hasDiff) return [['etcd', `${description}, member ${memberName}`], offsite];
  return [
    ['etcd', `${description}, user ${owner}, data in ${dataDir}`],
    [members.length === 1 ? 'member' : 'members', members.join(', ')],
    ...backupFields(config, found?.whyNoTestRestore),
    offsite,
  ];
}

function agentText(plan: SetupPlan, { config, found }: ChosenConfig): string {
  const change = found === undefined ? 'start or restart' : 'start';
  const verb = setupChangesAgent(plan) ? change : 'run';
  return `${plan.agentUnit} will ${verb} as user ${plan.account.user}, port ${config.mesh.listen.port}`;
}

/** Lists what no diff shows. */
function changeFields(plan: SetupPlan, diffs: ReadonlyMap<string, unknown>): Field[] {
  const { files, installation, missingDirectories, unreadable, account } = plan;
  const listed = files.filter(({ path, change }) => change !== 'same' && !diffs.has(path));
  const program = `the program in ${installation?.input.prefix ?? ''}, with its units and rules`;
  const fields: [string, readonly string[]][] = [
    ['will install', setupInstalls(plan) ? [program] : []],
    [
      'will create',
      [
        ...listed.filter(({ change }) => change === 'new').map(nameOf),
        ...missingDirectories.map((directory) => `${directory}/, for the user ${plan.etcdAccount.user}`),
      ],
    ],
    ['will replace', listed.filter(({ change }) => change !== 'new').map(nameOf)],
    ['will remove', installation?.stale ?? []],
    ['new rights', unreadable.map((file) => `${file}: the user ${account.user} may read it`)],
  ];
  return fields.filter(([, lines]) => lines.length > 0);
}

function nameOf({ path, isSecret }: PlannedFile): string {
  return isSecret === true ? `${path}, for root and the agent only` : path;
}

function wholeFilesText({ files, installation, agentUnit }: SetupPlan, { path }: ChosenConfig): string[] {
  return [
    ...(files.some((file) => file.path === path) ? [] : [`configuration: ${path} (exists)`]),
    ...(installation === undefined ? [] : installationText(installation)),
    ...files.flatMap(fileText),
    `${agentUnit} will be enabled and started. It then takes and verifies a snapshot.`,
    '',
  ];
}

/** Copies are listed without their content, and documents are only counted. */
function installationText({ input, files }: InstallPlan): string[] {
  const copied = files.filter(({ content, change }) => 'source' in content && change !== 'same');
  const named = copied.filter(({ path }) => !path.includes('/share/doc/'));
  const documents = copied.length - named.length;
  const lines = [
    ...named.map(({ path, content }) => `${path}, from ${'source' in content ? content.source : ''}`),
    ...(documents === 0 ? [] : [`${input.prefix}/share/doc/etcd-lifeboat (${documents} files)`]),
  ];
  return [
    ...(lines.length === 0 ? [] : ['copies for the agent:', ...indent(lines), '']),
    ...files.filter(({ content }) => 'text' in content).flatMap(fileText),
  ];
}

function fileText({ path, change, content, isSecret }: PlannedFile): string[] {
  if (change === 'same') return [`${path}: no change`];
  const lines = 'text' in content ? content.text.trimEnd().split('\n') : [];
  const text = isSecret === true ? ['(secret: only root and the agent can read it)'] : lines;
  return [`${change === 'new' ? 'new file' : 'new content of'} ${path}:`, ...indent(verbatim(text)), ''];
}
