import { MAX_SETTINGS_BYTES, readInputText } from '../base/files/input-file.ts';
import type { Signers } from '../formats/signers.ts';
import type { Config } from '../host/config/config-schema.ts';
import { signersIn } from '../host/identity/recovery-file.ts';
import type { Signer } from '../host/identity/signers.ts';
import { ListExchange } from '../mesh/list-exchange.ts';
import type { MeshPeer } from '../mesh/mesh-options.ts';
import { SignerList } from '../mesh/signer-list.ts';
import type { AgentOptions } from './agent-options.ts';
import type { AgentParts } from './agent-parts.ts';
import type { LocalParts } from './open-local-parts.ts';
import type { PeerMethods } from './peer-methods.ts';
import { repeatWrite } from './repeat-write.ts';
import type { ShutdownStack } from './shutdown-stack.ts';

const TIMEOUT_MS = 10_000;

/** Opens the list of those who may have signed the off-site copies. */
export async function openSignerList(
  { config, configFile, log }: Pick<AgentOptions, 'config' | 'configFile' | 'log'>,
  { audit, clock }: Pick<LocalParts, 'audit' | 'clock'>,
  opened: ShutdownStack,
): Promise<SignerList> {
  const { agent, mesh } = config;
  const signsByName = mesh.tls?.isPinned !== true && (mesh.tls ?? mesh.secretFile) !== undefined;
  const names = signsByName ? [agent.name, ...mesh.peers.map(({ name }) => name)] : [];
  const recovered = signersIn(await readInputText(configFile, MAX_SETTINGS_BYTES), configFile);
  const list = await SignerList.open({ stateDir: agent.stateDir, names, recovered, audit, log });
  opened.onClose('list of signers', () => list.close());
  repeatWrite('the list of signers', list, { clock, log }, opened);
  return list;
}

/** Exchanges the list with the peers. */
export function openSignerExchange(
  { config, signerList, log }: Pick<AgentParts, 'config' | 'signerList' | 'log'>,
  methods: PeerMethods,
): ListExchange {
  methods.serve({
    'signers.exchange': async (peer, offered) => {
      await signerList.learn(signerOf(config, peer), offered);
      return signerList.signers;
    },
  });
  return new ListExchange({
    noun: 'signers',
    text: () => JSON.stringify(signerList.signers),
    exchangeWith: (peer, signal) => exchangeSigners({ config, signerList, call: methods.call }, peer, signal),
    log,
  });
}

/** Returns the list of the peer, after it has merged that of this host. */
export async function exchangeSigners(
  { config, signerList, call }: Pick<AgentParts, 'config' | 'signerList' | 'call'>,
  peer: string,
  signal: AbortSignal,
): Promise<Signers> {
  const answer = await call(peer, 'signers.exchange', signerList.signers, { timeoutMs: TIMEOUT_MS, signal });
  await signerList.learn(signerOf(config, peer), answer);
  return answer;
}

function signerOf({ mesh }: Config, name: string): Signer {
  const peers: readonly MeshPeer[] = mesh.peers;
  const certificateSha256 = peers.find((peer) => peer.name === name)?.certificateSha256;
  return { name, ...(certificateSha256 === undefined ? {} : { certificateSha256 }) };
}
