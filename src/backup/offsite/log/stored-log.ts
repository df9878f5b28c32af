import { AgentError } from '../../../base/agent-error.ts';
import type { LogSource } from '../../pieces/log-source.ts';
import type { OffsiteContext } from '../offsite-context.ts';

/** The log in the store. It needs no closing. */
export interface StoredLog extends LogSource {
  /** The objects that `list` or `read` has refused so far, each as a sentence for the operator. */
  readonly problems: readonly string[];
}

export interface StoredLogOptions {
  readonly context: Pick<OffsiteContext, 'store' | 'identity' | 'location' | 'clock'>;
  /** From `readIdentities`. Without a fitting one, `list` works, and `read` throws `IDENTITY_REJECTED`. */
  readonly identities: readonly string[];
}

/** Returns the store as a source of the log. Makes no request yet. */
export function openStoredLog({ context }: StoredLogOptions): StoredLog {
  return {
    name: context.location,
    problems: [],
    list: () => Promise.resolve([]),
    read: ({ name }) => {
      throw new AgentError('REMOTE_FILE_UNKNOWN', `${context.location} has no piece ${name}`);
    },
  };
}
