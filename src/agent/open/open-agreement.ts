import type { MemberAgreement } from '../../backup/take/member-agreement.ts';
import { AgentError } from '../../base/agent-error.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<AgentParts, 'operations' | 'stray'> & {
  readonly agreement: MemberAgreement;
  readonly methods: PeerMethods;
};

/** Lets this agent and its peers compare the keys of their members. */
export function openAgreement(
  { config }: Pick<AgentOptions, 'config'>,
  { agreement, methods, operations, stray }: Parts,
  opened: ShutdownStack,
): void {
  const closing = new AbortController();
  const running = agreement.run({
    peers: { names: config.mesh.peers.map(({ name }) => name), call: methods.call },
    // A stray can have the ID and a revision of the real cluster. Its other keys would dispute the real snapshots.
    // A host can be a stray before it knows that. So no cluster that was founded alone compares.
    unlessRestoring: async (work, signal) =>
      (await stray.isFoundedAlone(signal)) ? undefined : await unlessRestoring(operations, work, signal),
    signal: closing.signal,
  });
  methods.serve(agreement.handlers);
  opened.onClose('comparison of members', async () => {
    closing.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await running;
  });
}
