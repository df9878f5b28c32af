import { formatBytes, formatCount, formatList } from '../../base/text/units.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { SetupOutcome } from '../../host/install/carry-out-setup.ts';
import { plain } from '../terminal/colour.ts';
import { commandLines } from '../terminal/command-lines.ts';
import { indent } from '../terminal/table.ts';
import type { ChosenConfig } from './choose-config.ts';
import type { FirstSnapshot } from './first-snapshot.ts';
import { joinText, type JoinCommand } from './invite.ts';
import { joinAdvice } from './other-hosts.ts';
import { diffText } from './setup-plan-text.ts';

/** What `join` made of the off-site settings of the inviter. */
export interface OffsiteTakeover {
  readonly written: readonly string[];
  /** The lines that changed in a configuration that existed before. */
  readonly diff?: readonly string[];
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
  /** Peers that need the settings of `--offsite`, too. They may have them already. */
  readonly offsiteNeededOn: readonly string[];
  /** This host takes the place of lost ones, and does not send their heartbeat. */
  readonly lacksHeartbeat: boolean;
  /** Why `next` is a repair. */
  readonly reason?: string;
  readonly next: readonly string[];
}

const AGENT = {
  started: 'The agent runs, and starts at boot.',
  restarted: 'The agent was restarted with the new settings.',
  kept: 'Nothing to change: the agent runs, and starts at boot.',
};

const NO_HEARTBEAT =
  'The heartbeat is off: a recovery file does not bring it back. If the lost hosts had one, set it up again after the restore. See "Heartbeat" in docs/monitoring.md.';

function recoveryFileText(path: string, { snapshots: { offsite } }: Config): string[] {
  const store = `Store ${path} off-site. It contains no secrets.`;
  if (offsite === undefined) return [store];
  const key = offsite.encryptTo.length === 0 ? '' : ', the private key';
  return [store, `If all hosts are lost, you need one such file${key} and access to the store.`];
}

/** Shows what was done, and what to do next. */
export function resultText(result: SetupResult, config: Config, commandPrefix: string): string[] {
  const { agent, snapshot, recoveryFile, silentPeers, otherAgents, joins, reason, next } = result;
  return [
    AGENT[agent],
    snapshotText(snapshot),
    ...(recoveryFile.isNew ? recoveryFileText(recoveryFile.path, config) : []),
    ...takeoverText(result.offsite),
    ...result.missingSecrets.map(
      ({ path, option }) =>
        `${path} is missing, so off-site copies wait. Add it: \`lifeboat init ${option} FILE\``,
    ),
    ...(result.lacksHeartbeat ? [NO_HEARTBEAT] : []),
    ...obstacleText(result),
    ...(silentPeers.length === 0 ? [] : [`Not connected yet: ${silentPeers.join(', ')}.`]),
    ...(otherAgents.length === 0
      ? []
      : ['', `The agents do not know each other yet: ${joinAdvice(otherAgents)}.`]),
    ...shareOffsiteText(result.offsiteNeededOn, config, commandPrefix),
    ...(joins.length === 0 ? [] : ['', ...joinText(joins, config)]),
    ...(reason === undefined ? [] : ['', reason]),
    '',
    joins.length === 0 ? 'next' : 'then',
    ...indent(commandLines(next, plain)),
  ];
}

function shareOffsiteText(peers: readonly string[], { mesh }: Config, commandPrefix: string): string[] {
  if (peers.length === 0) return [];
  const need = `${formatList(peers)} must have these off-site settings, too.`;
  if (mesh.tls?.isPinned !== true)
    return ['', `${need} Run \`lifeboat init\` with the same off-site options on each host that lacks them.`];
  return [
    '',
    `${need} For each host that lacks them, run its line here, and the printed command there:`,
    ...indent(peers.map((peer) => `${commandPrefix} invite ${peer}`)),
  ];
}

function obstacleText({ whyNoRestore }: SetupResult): string[] {
  return whyNoRestore === undefined
    ? []
    : ['', ...`A restore would be refused: ${whyNoRestore}.`.split('\n')];
}

function takeoverText(takeover: OffsiteTakeover | undefined): string[] {
  if (takeover === undefined) return [];
  const { written, diff = [], remarks } = takeover;
  if (written.length === 0) return [...remarks];
  return [
    `Took over the off-site settings of the inviter: wrote ${written.join(', ')}.`,
    ...diffText(diff),
    ...remarks,
  ];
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
