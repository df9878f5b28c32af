import type { PeerMethod, PeerResult } from '../formats/methods/peer-methods.ts';

/** Calls a method of an agent and returns the checked result. The agent may be the local one. */
export type CallAgent = <M extends PeerMethod>(
  agent: string,
  method: M,
  params: unknown,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
) => Promise<PeerResult<M>>;
