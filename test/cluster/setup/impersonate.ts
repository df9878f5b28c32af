import { readFile } from 'node:fs/promises';
import { join } from 'node:path';
import { joinRaw, type RawPeer } from '../../integration/mesh/raw-peer.ts';
import type { LabHost } from '../../support/lab-cluster.ts';
import type { Scene } from '../restore-scene.ts';

/** Connects to an agent with the name and the secret of another one, whose agent is stopped. */
export async function impersonate({ directory }: Scene, from: LabHost, to: LabHost): Promise<RawPeer> {
  const secret = await readFile(join(directory, 'mesh-secret'), 'utf8');
  return await joinRaw(`ws://127.0.0.1:${to.meshPort}`, { agent: from.name, other: to.name }, secret);
}

export async function ask(peer: RawPeer, method: string, params: unknown): Promise<Record<string, unknown>> {
  peer.send({ kind: 'request', id: 7, method, params, timeoutMs: 30_000 });
  for (;;) {
    const answer = await peer.next();
    // The agent numbers its own requests, too, and cancels those that get no answer.
    const isAnswer = answer['kind'] === 'response' || answer['kind'] === 'failure';
    if (isAnswer && answer['id'] === 7) return answer;
  }
}
