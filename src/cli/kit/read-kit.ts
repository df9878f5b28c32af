import { resolve } from 'node:path';
import { AgentError, messageOf } from '../../base/agent-error.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import type { PortableOffsite } from '../../formats/offsite/portable-offsite.ts';
import type { Signers } from '../../formats/signers.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { parseConfig } from '../../host/config/load-config.ts';
import { offsiteIn, type OffsiteConfig } from '../../host/config/offsite-text.ts';
import { parseAgents } from '../../host/identity/known-agents.ts';
import { bucketCaIn, formerAgentsIn, signersIn } from '../../host/identity/recovery-file.ts';
import { mergeSigners, NO_SIGNERS } from '../../host/identity/signers.ts';
import { FUTURE_IDENTITY } from '../host/config-init.ts';
import type { Session } from '../session.ts';

/** Who may have signed the copies of a cluster that is gone. */
export interface FormerSigners {
  /** As `formatAgents` writes them. `undefined` if the hosts used `mesh.tls` or `mesh.secretFile`. */
  readonly agents: string | undefined;
  readonly signers: Signers;
}

/** The content of a recovery file. */
export interface Kit extends FormerSigners {
  readonly path: string;
  readonly mesh: Config['mesh'];
  readonly offsite: OffsiteConfig;
  readonly settings: PortableOffsite;
}

/**
 * Reads a recovery file of this or an earlier release.
 *
 * @throws {AgentError} `FILE_UNREADABLE`, `CONFIG_INVALID`, `FORMAT_TOO_NEW`.
 */
export async function readKit({ surroundings }: Session, file: string): Promise<Kit> {
  const path = resolve(surroundings.workingDirectory, file);
  const text = await readInputText(path, MAX_SETTINGS_BYTES).catch((cause: unknown) => {
    throw new AgentError('FILE_UNREADABLE', `cannot read ${path}: ${messageOf(cause)}`, { cause });
  });
  const { agent, mesh, snapshots } = parseConfig(text, path, {
    identity: FUTURE_IDENTITY,
    toleratesMixture: true,
  });
  const [section, ca, { offsite }] = [offsiteIn(text), bucketCaIn(text), snapshots];
  if (section === undefined || offsite === undefined) {
    const advice = 'Use a recovery file that was written after `lifeboat init --offsite`';
    throw new AgentError('CONFIG_INVALID', `${path} has no \`snapshots.offsite\`. ${advice}`);
  }
  const isPinned = mesh.tls?.isPinned === true;
  const names = isPinned
    ? []
    : [agent.name, ...mesh.peers.map(({ name }) => name), ...(mesh.formerPeers ?? [])];
  return {
    ...{ path, mesh, offsite },
    settings: { section, ...(ca === undefined ? {} : { ca }) },
    agents: isPinned ? requireAgents(text, path) : undefined,
    signers: mergeSigners(signersIn(text, path) ?? NO_SIGNERS, { names, distrusted: [] }),
  };
}

function requireAgents(text: string, path: string): string {
  const agents = formerAgentsIn(text);
  try {
    if (agents === undefined) throw new Error('they are missing');
    parseAgents(agents);
    return agents;
  } catch (cause) {
    if (cause instanceof AgentError) throw cause;
    const advice = 'Use an unchanged recovery-HOST.yaml of any host, with all of its comments';
    const message = `${path}: cannot read the certificates of the agents in the last comment: ${messageOf(cause)}. ${advice}`;
    throw new AgentError('CONFIG_INVALID', message, { cause });
  }
}
