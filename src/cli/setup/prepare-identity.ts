import { pathExists } from '../../base/files/directories.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import type { Config } from '../../host/config/config-schema.ts';
import { isLoopback } from '../../host/discovery/choose-endpoint.ts';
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
}

/**
 * Makes the key of this host if it is missing, and joins the agents that sent the invitation. Does nothing if the operator has
 * certificates.
 *
 * @returns Whether anything changed.
 * @throws {AgentError} as `createIdentity` and `joinCluster`. Another run continues.
 */
export async function prepareIdentity(input: IdentityInput, signal: AbortSignal): Promise<boolean> {
  const { config, configFile, account, invitation } = input;
  if (config.mesh.tls?.isPinned !== true) return false;
  const { stateDir, name } = config.agent;
  const self = { name, url: meshUrlOf(config) };
  const formerAgents = formerAgentsIn(await readInputText(configFile, MAX_SETTINGS_BYTES));
  await makeStateDirectory(stateDir, account);
  return await withRightsOf(account, async () => {
    const before = await knownAgents(stateDir);
    await createIdentity({ stateDir, ...self, ...(formerAgents === undefined ? {} : { formerAgents }) });
    if (invitation !== undefined) await joinCluster({ ...invitation, self, stateDir, signal });
    return (await knownAgents(stateDir)) !== before;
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
  return isLoopback(new URL(url).hostname.replaceAll(/^\[|\]$/g, ''));
}
