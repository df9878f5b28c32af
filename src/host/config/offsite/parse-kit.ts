import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import type { PortableOffsite } from '../../../formats/agents/portable-offsite.ts';
import type { Signers } from '../../../formats/agents/signers.ts';
import { parseAgents } from '../../identity/known-agents.ts';
import { identityFiles } from '../../identity/own-identity.ts';
import { bucketCaIn, formerAgentsIn, signersIn } from '../../identity/recovery-file.ts';
import { mergeSigners, NO_SIGNERS } from '../../identity/signers.ts';
import { parseConfig } from '../load/load-config.ts';
import type { Config } from '../sections/config-schema.ts';
import { offsiteIn, type OffsiteConfig } from './offsite-text.ts';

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

/** @throws {AgentError} `CONFIG_INVALID`, `FORMAT_TOO_NEW`. */
export function parseKit(text: string, path: string): Kit {
  // The key of the lost host is not needed.
  const identity = { files: identityFiles('/'), agents: [] };
  const { agent, mesh, snapshots } = parseConfig(text, path, {
    identity,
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
    path,
    mesh,
    offsite,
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

/** Names how the hosts sign their copies. */
export function signatureKindOf({
  tls,
}: Config['mesh']): 'their own keys' | '`mesh.tls`' | '`mesh.secretFile`' {
  if (tls === undefined) return '`mesh.secretFile`';
  return tls.isPinned === true ? 'their own keys' : '`mesh.tls`';
}
