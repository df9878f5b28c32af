import { messageOf } from '../../base/agent-error.ts';
import { readPortableOffsite } from '../../host/config/portable-offsite.ts';
import type { AgentList } from '../../mesh/invitation/agent-list.ts';
import type { AdmitHost } from '../../mesh/mesh-options.ts';
import type { AgentOptions } from '../parts/agent-options.ts';

/** Admits a host, and gives it the off-site settings. A host must be able to join also without them. */
export function admitWithSettings(list: AgentList, { configFile, log }: AgentOptions): AdmitHost {
  return async (host) => {
    const agents = await list.admit(host);
    try {
      const offsite = await readPortableOffsite(configFile);
      return offsite === undefined ? { agents } : { agents, offsite };
    } catch (error) {
      log.warn(
        { peer: host.name, error: messageOf(error) },
        'cannot give the off-site settings to a new host',
      );
      return { agents };
    }
  };
}
