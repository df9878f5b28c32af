import { AgentError } from '../../base/errors/agent-error.ts';
import {
  commonProtocol,
  PROTOCOL,
  type HelloFrame,
  type MeshFrame,
} from '../../formats/agents/mesh-frame.ts';
import { CLOSE, type FrameSocket } from './frame-socket.ts';
import { errorFromPeer, failureFrame } from './peer-failure.ts';
import { computeProof, isSameProof, keysOf, newNonce, type Transcript } from './shared-secret.ts';

/** The agent at the other end of a link. */
export interface LinkParty {
  readonly name: string;
  readonly journalId: string;
  readonly release: string;
  /** The protocol version of this link. */
  readonly protocol: number;
}

export interface Greeting {
  readonly self: { readonly agent: string; readonly journalId: string; readonly release: string };
  /** The shared secret. Without a secret, TLS must have verified the names. */
  readonly secret?: Buffer;
  /** Throws to reject the agent. Called before the proof is checked. */
  readonly admit: (agent: string, journalId: string) => void;
}

/**
 * Exchanges greetings as the side that dialled. The frames are: hello, the hello of the peer with
 * its proof, the proof of this agent, welcome. A proof shows that its sender knows the shared
 * secret. It is an HMAC with the secret over both nonces, both names and the role of the sender. No
 * other frame is accepted before the greeting is complete.
 *
 * @throws {AgentError} `PEER_REFUSED`, `PROTOCOL_MISMATCH` or `FRAME_INVALID`. The socket is then
 *   closed.
 */
export async function greetAsDialler(
  socket: FrameSocket,
  greeting: Greeting,
  signal: AbortSignal,
): Promise<LinkParty> {
  return await refusingOnFailure(socket, async () => {
    const ours = helloFrame(greeting);
    socket.send(ours);
    const theirs = await expectFrame(socket, 'hello', signal);
    const party = checkHello(theirs, greeting);
    const transcript = transcriptOf(ours, theirs);
    const key = checkProof(greeting.secret, 'acceptor', transcript, theirs.proof);
    socket.send({ kind: 'proof', ...proofOf(key, 'dialler', transcript) });
    await expectFrame(socket, 'welcome', signal);
    return party;
  });
}

/** Exchanges greetings as the side that accepted the connection. See `greetAsDialler`. */
export async function greetAsAcceptor(
  socket: FrameSocket,
  greeting: Greeting,
  signal: AbortSignal,
): Promise<LinkParty> {
  return await refusingOnFailure(socket, async () => {
    const theirs = await expectFrame(socket, 'hello', signal);
    const party = checkHello(theirs, greeting);
    const ours = helloFrame(greeting);
    const transcript = transcriptOf(theirs, ours);
    socket.send({ ...ours, ...proofOf(greeting.secret, 'acceptor', transcript) });
    const { proof } = await expectFrame(socket, 'proof', signal);
    checkProof(greeting.secret, 'dialler', transcript, proof);
    socket.send({ kind: 'welcome' });
    return party;
  });
}

async function refusingOnFailure(socket: FrameSocket, greet: () => Promise<LinkParty>): Promise<LinkParty> {
  try {
    return await greet();
  } catch (error) {
    if (socket.isOpen) {
      const frame = failureFrame(undefined, error);
      socket.send(frame);
      socket.close(CLOSE.refused, frame.message);
    }
    throw error;
  }
}

function helloFrame({ self }: Greeting): HelloFrame {
  return { kind: 'hello', protocol: { ...PROTOCOL }, ...self, nonce: newNonce() };
}

function checkHello(hello: HelloFrame, { self, admit }: Greeting): LinkParty {
  const { agent: name, journalId, release } = hello;
  if (name === self.agent || journalId === self.journalId) {
    throw new AgentError(
      'PEER_REFUSED',
      `${self.agent} connected to itself: the URL of a peer leads to this agent`,
    );
  }
  admit(name, journalId);
  const protocol = commonProtocol(PROTOCOL, hello.protocol);
  if (protocol === undefined) {
    throw new AgentError(
      'PROTOCOL_MISMATCH',
      `${self.agent} supports protocol ${rangeText(PROTOCOL)}, but ${name} (release ${release}) supports ${rangeText(hello.protocol)}`,
    );
  }
  return { name, journalId, release, protocol };
}

function rangeText({ oldest, newest }: { oldest: number; newest: number }): string {
  return oldest === newest ? String(oldest) : `${oldest} to ${newest}`;
}

function transcriptOf(dialler: HelloFrame, acceptor: HelloFrame): Transcript {
  return {
    dialler: dialler.agent,
    acceptor: acceptor.agent,
    diallerNonce: dialler.nonce,
    acceptorNonce: acceptor.nonce,
  };
}

function proofOf(
  secret: Buffer | undefined,
  role: 'dialler' | 'acceptor',
  transcript: Transcript,
): { proof?: string } {
  return secret === undefined ? {} : { proof: computeProof(secret, role, transcript) };
}

/** Returns the key that the other side has used. */
function checkProof(
  secret: Buffer | undefined,
  role: 'dialler' | 'acceptor',
  transcript: Transcript,
  proof: string | undefined,
): Buffer | undefined {
  if (secret === undefined) return undefined;
  const key = keysOf(secret).find((one) => isSameProof(proof, computeProof(one, role, transcript)));
  if (key !== undefined) return key;
  const problem = proof === undefined ? 'did not use the shared secret' : 'has a different secret';
  throw new AgentError('PEER_REFUSED', `the agent with the name ${transcript[role]} ${problem}`);
}

async function expectFrame<K extends MeshFrame['kind']>(
  socket: FrameSocket,
  kind: K,
  signal: AbortSignal,
): Promise<Extract<MeshFrame, { kind: K }>> {
  const decoded = await socket.next(signal);
  if (decoded.fault !== undefined)
    throw new AgentError('FRAME_INVALID', `invalid frame in the greeting: ${decoded.problem}`);
  const { frame } = decoded;
  if (frame.kind === 'failure') throw errorFromPeer('the peer', frame);
  if (frame.kind === kind) return frame as Extract<MeshFrame, { kind: K }>;
  throw new AgentError('FRAME_INVALID', `received ${frame.kind} in the greeting, expected ${kind}`);
}
