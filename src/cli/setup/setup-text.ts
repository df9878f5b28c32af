import { formatBytes, formatCount } from '../../base/text/units.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { SetupOutcome } from '../../host/install/carry-out-setup.ts';
import type { InstallPlan } from '../../host/install/plan-install.ts';
import type { SetupPlan } from '../../host/install/plan-setup.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { plain } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { verbatim } from '../terminal/printable.ts';
import { indent } from '../terminal/table.ts';
import type { ChosenConfig } from './choose-config.ts';
import type { FirstSnapshot } from './first-snapshot.ts';
import { joinText, type JoinCommand } from './invite.ts';
import { joinAdvice } from './other-hosts.ts';

/** What `join` made of the off-site settings of the inviter. */
export interface OffsiteTakeover {
  readonly written: readonly string[];
  /** Why it did not take them over. */
  readonly remarks: readonly string[];
}

/** What the command did, as JSON shows it. */
export interface SetupResult {
  readonly agent: SetupOutcome;
  readonly snapshot: FirstSnapshot;
  readonly recoveryFile: { readonly path: string; readonly isNew: boolean };
  /** What the operator must change before a restore. */
  readonly whyNoRestore?: string | undefined;
  readonly offsite?: OffsiteTakeover;
  readonly missingSecrets: ChosenConfig['missingSecrets'];
  /** Peers that did not connect yet. */
  readonly silentPeers: readonly string[];
  /** Hosts of other members with an agent that is no peer of this one. */
  readonly otherAgents: readonly string[];
  /** Commands for the other members of etcd. */
  readonly joins: readonly JoinCommand[];
  /** Why `next` is a repair. */
  readonly reason?: string;
  readonly next: readonly string[];
}

/** Shows each file with its content, and everything else that changes. */
export function setupText(plan: SetupPlan, { config, path, remarks }: ChosenConfig): string[] {
  const { account, agentUnit, files, missingDirectories, unreadable } = plan;
  const { memberName, dataDir } = config.etcd;
  const { description } = configuredKind(config);
  return [
    `etcd: ${description}, member ${memberName}, data in ${dataDir}, user ${config.etcd.owner ?? account.user}`,
    ...(files.some((file) => file.path === path) ? [] : [`configuration: ${path} (exists)`]),
    '',
    ...(plan.installation === undefined ? [] : installationText(plan.installation)),
    ...files.flatMap(fileText),
    ...missingDirectories.map((directory) => `new directory ${directory}, for the user ${account.user}`),
    ...unreadable.map((file) => `${file}: the user ${account.user} may read it`),
    `${agentUnit}: enabled and started. It then takes and verifies a snapshot.`,
    ...otherUnitText(plan),
    ...(remarks.length === 0 ? [] : ['', 'Please check:', ...indent(remarks)]),
  ];
}

/** Without this line, the operator would think that npm has upgraded the agent. */
export function otherUnitText({ otherUnit }: SetupPlan): string[] {
  if (otherUnit === undefined) return [];
  return [`${otherUnit} exists and stays. The agent runs the program that it names, not a copy of this one.`];
}

/** Copies are listed without their content, and documents are only counted. */
function installationText({ input, files, stale }: InstallPlan): string[] {
  const copied = files.filter(({ content, change }) => 'source' in content && change !== 'same');
  const named = copied.filter(({ path }) => !path.includes('/share/doc/'));
  const documents = copied.length - named.length;
  const lines = [
    ...named.map(({ path, content }) => `${path}, from ${'source' in content ? content.source : ''}`),
    ...(documents === 0 ? [] : [`${input.prefix}/share/doc/etcd-lifeboat (${documents} files)`]),
  ];
  return [
    ...(lines.length === 0 ? [] : ['copies for the agent:', ...indent(lines), '']),
    ...stale.map((path) => `removed file ${path}`),
    ...files.filter(({ content }) => 'text' in content).flatMap(fileText),
  ];
}

function fileText({ path, change, content, isSecret }: SetupPlan['files'][number]): string[] {
  if (change === 'same') return [`${path}: no change`];
  const lines = 'text' in content ? content.text.trimEnd().split('\n') : [];
  const text = isSecret === true ? ['(secret: only root and the agent can read it)'] : lines;
  return [`${change === 'new' ? 'new file' : 'changed file'} ${path}:`, ...indent(verbatim(text)), ''];
}

const AGENT = {
  started: 'The agent runs, and starts at boot.',
  restarted: 'The agent was restarted with the new settings.',
  kept: 'Nothing to change: the agent runs, and starts at boot.',
};

/** Shows what was done, and what to do next. */
export function resultText(result: SetupResult, config: Config): string[] {
  const { agent, snapshot, recoveryFile, silentPeers, otherAgents, joins, reason, next } = result;
  return [
    AGENT[agent],
    snapshotText(snapshot),
    ...(recoveryFile.isNew ? [`Store ${recoveryFile.path} off-site. It contains no secrets.`] : []),
    ...takeoverText(result.offsite),
    ...result.missingSecrets.map(
      ({ path, option }) =>
        `${path} is missing, so off-site copies wait. Add it: \`lifeboat init ${option} FILE\``,
    ),
    ...obstacleText(result),
    ...(silentPeers.length === 0 ? [] : [`Not connected yet: ${silentPeers.join(', ')}.`]),
    ...(otherAgents.length === 0
      ? []
      : ['', `The agents do not know each other yet: ${joinAdvice(otherAgents)}.`]),
    ...(joins.length === 0 ? [] : ['', ...joinText(joins, config)]),
    ...(reason === undefined ? [] : ['', reason]),
    '',
    joins.length === 0 ? 'next' : 'then',
    ...indent(commandLines(next, plain)),
  ];
}

function obstacleText({ whyNoRestore }: SetupResult): string[] {
  return whyNoRestore === undefined
    ? []
    : ['', ...`A restore would be refused: ${whyNoRestore}.`.split('\n')];
}

function takeoverText({ written, remarks }: OffsiteTakeover = { written: [], remarks: [] }): string[] {
  if (written.length === 0) return [...remarks];
  return [`Took over the off-site settings of the inviter: wrote ${written.join(', ')}.`, ...remarks];
}

function snapshotText(snapshot: FirstSnapshot): string {
  switch (snapshot.state) {
    case 'taken':
    case 'exists': {
      const { id, sizeBytes, revision } = snapshot.manifest;
      const verb = snapshot.state === 'taken' ? 'Took and verified' : 'There is a verified snapshot:';
      return `${verb} ${id}: revision ${formatCount(revision)}, ${formatBytes(sizeBytes)}.`;
    }
    case 'etcd-stopped':
      return 'etcd does not run, so there is no snapshot yet.';
    case 'no-data':
      return 'etcd has no data of the cluster, so there is no snapshot yet.';
    case 'failed':
      return 'The first snapshot failed. Run this command again to take it.';
  }
}
