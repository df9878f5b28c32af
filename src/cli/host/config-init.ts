import { AgentError } from '../../base/errors/agent-error.ts';
import { runCommand } from '../../base/processes/run-command.ts';
import { connectEtcd } from '../../etcd/client/client.ts';
import { readMembers } from '../../etcd/client/cluster-reads.ts';
import type { ConfigDraft } from '../../host/config/draft/config-draft.ts';
import { draftText } from '../../host/config/draft/draft-text.ts';
import { parseConfig } from '../../host/config/load/load-config.ts';
import { parseEtcdConfigFile } from '../../host/config/of-etcd/etcd-config-file.ts';
import { defaultSnapshotDirectory } from '../../host/config/sections/config-schema.ts';
import {
  draftConfig,
  otherMembers,
  type DraftContext,
  type Member,
} from '../../host/discovery/draft-config/draft-config.ts';
import { readServerCertificate } from '../../host/discovery/draft-config/draft-tls.ts';
import { readDiskFacts } from '../../host/discovery/draft-config/read-disk-facts.ts';
import type { DiscoveryOptions, EtcdTarget, FoundEtcd } from '../../host/discovery/member/find-etcd.ts';
import { readStoredMembers } from '../../host/discovery/member/stored-members.ts';
import { readControlPlaneNode } from '../../host/discovery/pods/control-plane-node.ts';
import { identityFiles } from '../../host/identity/own-identity.ts';
import { prefixOf } from '../../host/install/npm-package.ts';
import { findHostEtcd, membersInContainers } from '../../host/supervisor-kinds/find-host-etcd.ts';

export interface ConfigInitInput extends Pick<
  DraftContext,
  'agentName' | 'supervisor' | 'systemctl' | 'meshTls'
> {
  readonly target: EtcdTarget;
  /** The running program. The file then points editors to the JSON Schema that is installed with it. */
  readonly programFile?: string;
}

/** A generated configuration, with what was found and what is missing. */
export interface FirstConfig {
  readonly etcd: FoundEtcd;
  readonly draft: ConfigDraft;
  /** The members on other hosts. */
  readonly others: readonly Member[];
  /** The members in other containers of this host, which have no agent of their own. */
  readonly neighbours: readonly Member[];
  /** There can be more members than `others`, because only kubeadm's `--initial-cluster` was left to read. */
  readonly mayLackMembers: boolean;
  readonly yaml: string;
  readonly found: readonly string[];
  readonly unknown: readonly string[];
  /** The errors that `config check` would report. */
  readonly problems: readonly string[];
}

/** `lifeboat init` and `lifeboat join` make the key of the agent. A configuration without certificates is valid only then. */
export const FUTURE_IDENTITY = { files: identityFiles('/'), agents: [] };

const ASK_TIMEOUT_MS = 3000;
const HOST_NAME_TIMEOUT_MS = 5000;

/**
 * Reads the settings of the etcd on this host and creates a configuration for its agent. Changes nothing.
 *
 * @param fileName - The file name in `problems`.
 * @throws {AgentError} as `findEtcd`.
 */
export async function makeFirstConfig(
  input: ConfigInitInput,
  fileName: string,
  signal: AbortSignal,
): Promise<FirstConfig> {
  const discovery = { parseYaml: parseEtcdConfigFile, systemctl: input.systemctl ?? 'systemctl', signal };
  const etcd = await findHostEtcd(input.target, discovery);
  const { target: _target, programFile, ...said } = input;
  const seen = {
    ...said,
    hostName: await hostName(signal),
    certificate: await readServerCertificate(etcd.settings),
    node: await readControlPlaneNode(etcd),
  };
  const [found, unknown] = [[...etcd.found], [...etcd.unknown]];
  const first = draftConfig(etcd, { ...seen, members: undefined });
  const members = await findMembers(etcd, first, { found, unknown }, signal);
  noteOtherUrls(etcd, members, unknown);
  const disk = await readDiskFacts(etcd, defaultSnapshotDirectory(first.agent.stateDir));
  const draft = draftConfig(etcd, { ...seen, members, disk });
  const yaml = schemaLine(programFile) + draftText(draft);
  const hosts = await splitByHost(etcd, otherMembers(etcd, members), discovery);
  const mayLackMembers = members === undefined && etcd.staticPod !== undefined;
  return {
    etcd,
    draft,
    ...hosts,
    mayLackMembers,
    yaml,
    found,
    unknown,
    problems: problemsOf(yaml, fileName),
  };
}

/** Containers with a unit each can have an agent each. */
async function splitByHost(
  { container, unit }: FoundEtcd,
  members: readonly Member[],
  discovery: DiscoveryOptions,
): Promise<Pick<FirstConfig, 'others' | 'neighbours'>> {
  const neighbours =
    container === undefined || unit !== undefined ? [] : await membersInContainers(members, discovery);
  return { others: members.filter((member) => !neighbours.includes(member)), neighbours };
}

function schemaLine(programFile: string | undefined): string {
  if (programFile === undefined) return '';
  return `# yaml-language-server: $schema=${prefixOf(programFile)}/share/doc/etcd-lifeboat/docs/config.schema.json\n`;
}

type Members = readonly Member[];

interface Notes {
  readonly found: string[];
  readonly unknown: string[];
}

/** kubeadm never updates `--initial-cluster`, so for a static pod the database is the better source. */
async function findMembers(
  { pid, staticPod, container, settings: { dataDir } }: FoundEtcd,
  draft: ConfigDraft,
  notes: Notes,
  signal: AbortSignal,
): Promise<Members | undefined> {
  const asking = staticPod === undefined ? notes : { found: notes.found, unknown: [] };
  const asked = pid === undefined ? undefined : await askMembers(draft, container, asking, signal);
  if (asked !== undefined || staticPod === undefined || dataDir === undefined) return asked;
  const stored = readStoredMembers(dataDir);
  if (stored === undefined)
    notes.unknown.push(
      `etcd does not answer, and ${dataDir} has no list of members: the other nodes are unknown`,
    );
  else
    notes.found.push(`${dataDir}: the cluster has ${stored.map(({ name }) => name || '(new)').join(', ')}`);
  return stored;
}

/** Reads the current members. They can differ from `--initial-cluster`. */
async function askMembers(
  { etcd: { endpoint, tls } }: ConfigDraft,
  container: FoundEtcd['container'],
  notes: Notes,
  signal: AbortSignal,
): Promise<Members | undefined> {
  if (endpoint === undefined) return undefined;
  const { caFile, ...rest } = tls ?? {};
  const findAddress = container && (() => Promise.resolve(container.address ?? ''));
  const options = { endpoint, findAddress, requestTimeoutMs: ASK_TIMEOUT_MS };
  try {
    const client = connectEtcd(caFile === undefined ? options : { ...options, tls: { caFile, ...rest } });
    try {
      const { members } = await readMembers(client, signal);
      notes.found.push(
        `${endpoint}: the cluster has ${members.map(({ name }) => name || '(new)').join(', ')}`,
      );
      return members;
    } finally {
      client.close();
    }
  } catch (error) {
    signal.throwIfAborted();
    const why = error instanceof AgentError ? error.message : String(error);
    notes.unknown.push(`cannot read the members from etcd, so they are taken from --initial-cluster: ${why}`);
    return undefined;
  }
}

function noteOtherUrls({ settings }: FoundEtcd, members: Members | undefined, unknown: string[]): void {
  const own = members?.find(({ name }) => name === settings.name);
  if (own === undefined || own.peerUrls.every((url) => settings.peerUrls.includes(url))) return;
  unknown.push(
    `the cluster has the peer URLs ${own.peerUrls.join(', ')} for this member, its own settings have ${settings.peerUrls.join(', ')}: set etcd.peerUrls to the URLs that the other members can reach`,
  );
}

async function hostName(signal: AbortSignal): Promise<string> {
  try {
    const { stdout } = await runCommand('hostname', ['-f'], { signal, timeoutMs: HOST_NAME_TIMEOUT_MS });
    return stdout.trim();
  } catch {
    // Without a host name, the draft marks agent.name as to do.
    signal.throwIfAborted();
    return '';
  }
}

function problemsOf(yaml: string, fileName: string): string[] {
  try {
    parseConfig(yaml, fileName, { identity: FUTURE_IDENTITY });
    return [];
  } catch (error) {
    if (error instanceof AgentError && error.code === 'CONFIG_INVALID') return error.message.split('\n');
    throw error;
  }
}
