import { dirname } from 'node:path';
import { pathExists } from '../../base/files/directories.ts';
import { StartPermit } from '../supervisor/start-permit.ts';
import type { HostSections } from './supervisor-kind.ts';

/** Describes the start permit that a killed agent left. `undefined` if there is none. */
export async function describeLeftoverPermit({ agent }: HostSections): Promise<string | undefined> {
  const { path } = new StartPermit(dirname(agent.controlSocket));
  if (!(await pathExists(path))) return undefined;
  return `an agent was killed while it started etcd. The next agent removes its permit ${path}`;
}
