import { join } from 'node:path';
import type { NewIdentity } from '../../src/host/identity/create-identity.ts';
import type { LabHost } from './lab-cluster.ts';

/** The identity of a host, as `lifeboat init` and `lifeboat join` pass it. */
export function identityOf({ name, directory, meshPort }: LabHost): NewIdentity {
  return { name, url: `wss://127.0.0.1:${meshPort}`, stateDir: join(directory, 'state') };
}
