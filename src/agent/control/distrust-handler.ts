import { listCopies } from '../../backup/offsite/stored-copies/list-copies.ts';
import { AgentError, asAgentError } from '../../base/errors/agent-error.ts';
import type { Signers } from '../../formats/agents/signers.ts';
import type { ControlParams, ControlResult } from '../../formats/methods/control.ts';
import { fingerprintOf } from '../../host/identity/known-agents.ts';
import { endOfTrust, isAbout, missingIn, type Signer } from '../../host/identity/signers.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { ControlHandlers } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { exchangeSigners } from '../parts/exchange-signers.ts';

type Parts = Pick<AgentParts, 'config' | 'agentList' | 'signerList' | 'offsite' | 'call'>;
type Request = ControlParams<'mesh.distrust'>;
type Result = ControlResult<'mesh.distrust'>;

/** Handles `lifeboat member forget --distrust`. */
export function distrustHandler(parts: Parts): Pick<ControlHandlers, 'mesh.distrust'> {
  const { config, agentList, signerList } = parts;
  return {
    'mesh.distrust': async (request, { signal }) => {
      const { name, after, formerKeys, requestedBy } = request;
      if (name === config.agent.name && !formerKeys)
        throw new AgentError('USAGE', `${name} is this host. Run the command on another one`);
      const keys =
        agentList === undefined
          ? [await requireName(parts, request, signal)]
          : requireKeys(agentList, signerList.signers, request);
      await signerList.distrust(keys, after, requestedBy);
      const leaves = after !== undefined && !formerKeys;
      if (leaves && isPeer(parts, name)) await agentList?.forget(name, requestedBy);
      const told = config.mesh.peers.map((peer) => peer.name).filter((peer) => peer !== name || !leaves);
      return {
        name,
        ...(after === undefined ? {} : { after }),
        mesh: kindOfMesh(config.mesh),
        isPeer: isPeer(parts, name),
        hosts: await Promise.all(told.map((peer) => tellPeer(parts, { peer, keys }, signal))),
      };
    },
  };
}

function kindOfMesh({ tls }: Parts['config']['mesh']): Result['mesh'] {
  if (tls === undefined) return 'secret';
  return tls.isPinned === true ? 'keys' : 'ca';
}

/** The list of agents changes before the configuration in force. */
function isPeer({ config, agentList }: Parts, name: string): boolean {
  if (agentList !== undefined) return agentList.find(name)?.url !== undefined;
  return config.mesh.peers.some((peer) => peer.name === name);
}

/** Returns the keys that the request means, the newest first. */
function requireKeys(list: AgentList, signers: Signers, { name, after, formerKeys }: Request): Signer[] {
  const agent = list.find(name);
  if (agent === undefined) throw unknownName(name, list.names);
  const keys = agent.certificates.map((pem) => ({ name, certificateSha256: fingerprintOf(pem) }));
  if (formerKeys) {
    if (keys.length === 1) throw new AgentError('USAGE', `--former-keys: ${name} has had only one key`);
    return keys.slice(1);
  }
  const [isDistrusted, ...former] = keys.map((key) => endOfTrust(signers, key) !== undefined);
  if (after === undefined || agent.url === undefined || isDistrusted === true || !former.includes(true))
    return keys;
  throw new AgentError(
    'USAGE',
    `a new host has the name ${name}. To correct the time for the earlier one, add --former-keys. To distrust the new one, first run \`lifeboat member forget ${name}\``,
  );
}

/** Refuses a name that was never used: after a typing error, the operator would believe that the trust has ended. */
async function requireName(
  { config, signerList, offsite }: Parts,
  { name, formerKeys }: Request,
  signal: AbortSignal,
): Promise<Signer> {
  if (formerKeys) {
    const message = `--former-keys: the agents of this cluster do not know each other by their keys, so the distrust applies to the name ${name}`;
    throw new AgentError('USAGE', message);
  }
  const { names, distrusted } = signerList.signers;
  const known = [...names, ...(config.mesh.formerPeers ?? []), ...distrusted.map((entry) => entry.name)];
  if (known.includes(name)) return { name };
  const copies = offsite === undefined ? [] : (await listCopies(offsite.context, signal)).copies;
  const signers = copies.map(({ manifest }) => manifest.stored.by);
  if (signers.includes(name)) return { name };
  throw unknownName(name, [...known, ...signers]);
}

function unknownName(name: string, known: readonly string[]): AgentError {
  const names = [...new Set(known)].sort().slice(0, 50).join(', ') || 'none';
  return new AgentError('PEER_UNKNOWN', `${name} is no present or former agent. This host knows: ${names}`);
}

async function tellPeer(
  parts: Parts,
  { peer, keys }: { readonly peer: string; readonly keys: readonly Signer[] },
  signal: AbortSignal,
): Promise<Result['hosts'][number]> {
  const distrusted = parts.signerList.signers.distrusted.filter((entry) =>
    keys.some((key) => isAbout(entry, key)),
  );
  try {
    const answer = await exchangeSigners(parts, peer, signal);
    const isSame = missingIn(answer, { names: [], distrusted }).length === 0;
    return { name: peer, state: isSame ? 'stored' : 'differs' };
  } catch (error) {
    return { name: peer, state: asAgentError(error).code === 'PEER_OUTDATED' ? 'outdated' : 'unreachable' };
  }
}
