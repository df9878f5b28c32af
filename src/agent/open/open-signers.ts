import { MAX_SETTINGS_BYTES, readInputText } from '../../base/files/input-file.ts';
import { signersIn } from '../../host/identity/recovery-file.ts';
import { ListExchange } from '../../mesh/list-exchange.ts';
import { SignerList } from '../../mesh/signer-list.ts';
import { repeatWrite } from '../background/repeat-write.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import { exchangeSigners, signerOf } from '../parts/exchange-signers.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import type { LocalParts } from './open-local-parts.ts';

/** Opens the list of those who may have signed the off-site copies. */
export async function openSignerList(
  { config, configFile, log }: Pick<AgentOptions, 'config' | 'configFile' | 'log'>,
  { audit }: Pick<LocalParts, 'audit'>,
  opened: ShutdownStack,
): Promise<SignerList> {
  const { agent, mesh } = config;
  const signsByName = mesh.tls?.isPinned !== true && (mesh.tls ?? mesh.secretFile) !== undefined;
  const names = signsByName ? [agent.name, ...mesh.peers.map(({ name }) => name)] : [];
  const recovered = signersIn(await readInputText(configFile, MAX_SETTINGS_BYTES), configFile);
  const list = await SignerList.open({ stateDir: agent.stateDir, names, recovered, audit, log });
  opened.onClose('list of signers', () => list.close());
  opened.repeat(repeatWrite('the list of signers', list));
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
