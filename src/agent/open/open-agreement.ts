import type { MemberAgreement } from '../../backup/take/member-agreement.ts';
import { AgentError } from '../../base/errors/agent-error.ts';
import type { AgentOptions } from '../parts/agent-options.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { PeerMethods } from '../parts/peer-methods.ts';
import type { ShutdownStack } from '../parts/shutdown-stack.ts';
import { unlessRestoring } from '../parts/unless-restoring.ts';

type Parts = Pick<AgentParts, 'operations' | 'stray' | 'revisions'> & {
  readonly agreement: MemberAgreement;
  readonly methods: PeerMethods;
};

const COMPARE_EVERY_MS = 10_000;
const FIRST_WAIT_MS = 3000;

/** Lets this agent and its peers compare the keys and the revisions of their members. */
export function openAgreement(
  { config }: Pick<AgentOptions, 'config'>,
  { agreement, methods, operations, stray, revisions }: Parts,
  opened: ShutdownStack,
): void {
  const closing = new AbortController();
  const peers = { names: config.mesh.peers.map(({ name }) => name), call: methods.call };
  revisions.peers = peers;
  const step = (signal: AbortSignal): Promise<void> =>
    unlessRestoring(operations, (allowed) => revisions.compare(allowed), signal);
  const what = 'compare the revisions of the members';
  opened.repeat({ what, everyMs: COMPARE_EVERY_MS, firstWaitMs: FIRST_WAIT_MS, givesWay: true, step });
  const running = agreement.run({
    peers,
    // The repeated comparison reports a failure.
    compareRevisions: () => step(closing.signal).catch(() => undefined),
    // A stray can have the ID and a revision of the real cluster. Its other keys would dispute the real snapshots.
    // A host can be a stray before it knows that. So no cluster that was founded alone compares.
    unlessRestoring: async (work, signal) =>
      (await stray.isFoundedAlone(signal)) ? undefined : await unlessRestoring(operations, work, signal),
    signal: closing.signal,
  });
  methods.serve({
    ...agreement.handlers,
    'member.revision': (_peer, question, signal) => revisions.answer(question, signal),
  });
  opened.onClose('comparison of members', async () => {
    closing.abort(new AgentError('CANCELLED', 'the agent is stopping'));
    await running;
  });
}
