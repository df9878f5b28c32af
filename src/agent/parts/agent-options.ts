import type { Log } from '../../base/log/log.ts';
import type { ThreadProgram } from '../../base/threads/run-in-thread.ts';
import type { LastReload } from '../../formats/methods/control.ts';
import type { Environment } from '../../host/config/load/environment.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import type { ConfigInForce } from '../reload/config-in-force.ts';

export interface AgentOptions {
  readonly config: Config;
  readonly configFile: string;
  readonly configInForce: Pick<ConfigInForce, 'readAtMs'>;
  readonly environment: Environment;
  readonly threadProgram: ThreadProgram;
  /** See `RemoteCalls`. */
  readonly remoteProgram: ThreadProgram;
  readonly log: Log;
  /** Also aborts the start. */
  readonly signal: AbortSignal;
  /** Reads the configuration and the known agents again, and applies changes. */
  readonly reload: () => void;
  readonly lastReload: () => LastReload;
  /** Whether this process had the parts open before. If they cannot be opened, etcd keeps running. */
  readonly isReload: boolean;
}
