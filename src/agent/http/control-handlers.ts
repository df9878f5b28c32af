import type { ControlMethod, ControlParams, ControlResult, Progress } from '../../formats/methods/control.ts';
import type { GivenFile } from '../../formats/snapshot/sent-file.ts';

export interface ControlContext {
  /**
   * Aborted when the client disconnects or the agent stops. The handler decides whether to stop its
   * work.
   */
  readonly signal: AbortSignal;
  /**
   * Reports progress. It can be called at any rate, because not every call is sent to the client.
   */
  readonly onProgress: (progress: Progress) => void;
  /** Sends a part of a file, at most 512 KiB. Resolves when the client can take more. */
  readonly sendData: (chunk: Buffer) => Promise<void>;
  /** The bytes of the path in the parameters, if the client sends them. */
  readonly given?: GivenFile | undefined;
}

/** The handlers for the methods of the control socket. Parameters are already checked. */
export type ControlHandlers = {
  readonly [M in ControlMethod]: (
    params: ControlParams<M>,
    context: ControlContext,
  ) => Promise<ControlResult<M>>;
};
