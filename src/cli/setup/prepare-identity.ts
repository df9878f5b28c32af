import { pathExists } from '../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { isLoopback } from '../../base/text/loopback.ts';
import type { PortableOffsite } from '../../formats/agents/portable-offsite.ts';
import type { FormerSigners } from '../../host/config/offsite/parse-kit.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { addSigners } from '../../host/identity/add-signers.ts';
import { createIdentity } from '../../host/identity/create-identity.ts';
import { formatAgents } from '../../host/identity/known-agents.ts';
import { readIdentity } from '../../host/identity/own-identity.ts';
import { formerAgentsIn } from '../../host/identity/recovery-file.ts';
import type { AgentAccount } from '../../host/install/agent-account.ts';
import { makeDirectoryOf } from '../../host/install/carry-out-setup.ts';
import { joinCluster } from '../../mesh/invitation/join-cluster.ts';

/** The arguments of `lifeboat join`. */
export interface JoinArguments {
  /** `host:port` of the agent that issued the token. */
  readonly address: string;
  readonly token: string;
}

interface IdentityInput {
  readonly config: Config;
  readonly configFile: string;
  readonly account: AgentAccount;
  readonly invitation: JoinArguments | undefined;
  readonly recovered?: FormerSigners | undefined;
}

interface PreparedIdentity {
  readonly isChanged: boolean;
  /** The settings of the inviter. */
  readonly offsite: PortableOffsite | undefined;
}

/**
 * Makes the key of this host if it is missing, and joins the agents that sent the invitation. Does nothing if the operator has
 * certificates.
 *
 * @throws {AgentError} as `createIdentity` and `joinCluster`. Another run continues.
 */
export async function prepareIdentity(input: IdentityInput, signal: AbortSignal): Promise<PreparedIdentity> {
  const { config, configFile, account, invitation, recovered } = input;
  const { stateDir, name } = config.agent;
  if (recovered !== undefined) await makeStateDirectory(stateDir, account);
  const hasNewSigners =
    recovered !== undefined && (await withRightsOf(account, () => addSigners(stateDir, recovered.signers)));
  if (config.mesh.tls?.isPinned !== true) return { isChanged: hasNewSigners, offsite: undefined };
  const self = { name, url: meshUrlOf(config) };
  const formerAgents =
    recovered?.agents ?? formerAgentsIn(await readInputText(configFile, MAX_SETTINGS_BYTES));
  await makeStateDirectory(stateDir, account);
  return await withRightsOf(account, async () => {
    const before = await knownAgents(stateDir);
    await createIdentity({ stateDir, ...self, ...(formerAgents === undefined ? {} : { formerAgents }) });
    const joined =
      invitation === undefined ? undefined : await joinCluster({ ...invitation, self, stateDir, signal });
    return { isChanged: hasNewSigners || (await knownAgents(stateDir)) !== before, offsite: joined?.offsite };
  });
}

/** systemd would create the directory only when the agent starts. */
async function makeStateDirectory(path: string, account: AgentAccount): Promise<void> {
  if (!(await pathExists(path))) await makeDirectoryOf(path, account);
}

/**
 * The files then belong to the user. Root itself must not write there, because the user could have put links to other files
 * into the directory.
 */
async function withRightsOf<T>({ uid, gid }: AgentAccount, work: () => Promise<T>): Promise<T> {
  process.setegid?.(gid);
  process.seteuid?.(uid);
  try {
    return await work();
  } finally {
    process.seteuid?.(0);
    process.setegid?.(0);
  }
}

async function knownAgents(stateDir: string): Promise<string | undefined> {
  const identity = await readIdentity(stateDir);
  return identity === undefined ? undefined : formatAgents(identity.agents);
}

/** Returns where the other agents reach this one: the host in the peer URL of its member, and the port of `mesh.listen`. */
function meshUrlOf({ etcd, mesh }: Config): string {
  const url = etcd.peerUrls.find((peerUrl) => !isLocal(peerUrl)) ?? 'http://127.0.0.1';
  return `wss://${new URL(url).hostname}:${mesh.listen.port}`;
}

/** Reports whether only this host can reach the URL. */
export function isLocal(url: string): boolean {
  return isLoopback(new URL(url).hostname);
}
