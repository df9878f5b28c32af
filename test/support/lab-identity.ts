import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { createIdentity, type NewIdentity } from '../../src/host/identity/create-identity.ts';
import { readIdentity, writeAgents } from '../../src/host/identity/own-identity.ts';
import type { LabHost } from './lab-cluster.ts';

/** The identity of a host, as `lifeboat init` and `lifeboat join` pass it. */
export function identityOf({ name, directory, meshPort }: LabHost): NewIdentity {
  return { name, url: `wss://127.0.0.1:${meshPort}`, stateDir: join(directory, 'state') };
}

/** Gives each host a key, and the keys of the others. */
export async function makeKeys(hosts: readonly LabHost[], formerAgents: string | undefined): Promise<void> {
  const lists = await Promise.all(
    hosts.map(async (host) => {
      const self = identityOf(host);
      await mkdir(self.stateDir, { recursive: true, mode: 0o700 });
      await createIdentity({ ...self, ...(formerAgents === undefined ? {} : { formerAgents }) });
      return (await readIdentity(self.stateDir))?.agents ?? [];
    }),
  );
  const own = hosts.flatMap(({ name }, index) => lists[index]?.filter((agent) => agent.name === name) ?? []);
  const former = lists[0]?.filter(({ name }) => !hosts.some((host) => host.name === name)) ?? [];
  for (const host of hosts) await writeAgents(identityOf(host).stateDir, [...own, ...former]);
}
