import { systemClock, type Clock } from '../../../../src/base/time/clock.ts';
import type { AuditEvent } from '../../../../src/formats/host/audit-record.ts';
import { withIdentity } from '../../../../src/host/config/load/own-identity.ts';
import type { Config } from '../../../../src/host/config/sections/config-schema.ts';
import { createIdentity } from '../../../../src/host/identity/create-identity.ts';
import { readIdentity } from '../../../../src/host/identity/own-identity.ts';
import { AgentList } from '../../../../src/mesh/invitation/agent-list.ts';
import { joinCluster } from '../../../../src/mesh/invitation/join-cluster.ts';
import { openMesh, type Mesh } from '../../../../src/mesh/mesh.ts';
import { freePorts } from '../../../support/free-port.ts';
import { silentLog } from '../../../support/silent-log.ts';
import { temporaryDirectory } from '../../../support/temporary-directory.ts';

export const NEVER = new AbortController().signal;

/** The state directory of a host, and the agent that listens there. */
export interface Host extends AsyncDisposable {
  readonly name: string;
  readonly stateDir: string;
  readonly address: string;
  readonly url: string;
  readonly audited: AuditEvent[];
  readonly list: AgentList;
  readonly mesh: Mesh;
  /** Opens the agent, with the peers that it knows now. */
  open(): Promise<void>;
  join(address: string, token: string): Promise<readonly string[]>;
}

export async function makeHost(name: string, clock: Clock = systemClock): Promise<Host> {
  const directory = await temporaryDirectory();
  const [port = 0] = await freePorts(1);
  const address = `127.0.0.1:${port}`;
  const url = `wss://${address}`;
  const audited: AuditEvent[] = [];
  const open = async (): Promise<{ readonly list: AgentList; readonly mesh: Mesh }> => {
    const audit = {
      append: (event: AuditEvent) => {
        audited.push(event);
        return Promise.resolve();
      },
    };
    const stateDir = directory.path;
    const list = await AgentList.open({
      self: name,
      stateDir,
      audit,
      clock,
      log: silentLog,
      onChange: () => undefined,
    });
    const { peers, tls } = await meshSection(name, stateDir);
    const mesh = await openMesh({
      self: name,
      release: '1.2.3',
      journalId: `journal-of-${name}`,
      peers,
      tls,
      listen: { host: '127.0.0.1', port },
      reconnect: { firstMs: 20, longestMs: 100 },
      clock: systemClock,
      onRequest: (peer) => Promise.resolve({ peer }),
      locateFile: () => Promise.resolve(undefined),
      admit: async (host) => ({ agents: await list.admit(host) }),
    });
    return { list, mesh };
  };
  let opened: Awaited<ReturnType<typeof open>> | undefined;
  const required = (): Awaited<ReturnType<typeof open>> => {
    if (opened === undefined) throw new Error(`${name} is not open`);
    return opened;
  };
  return {
    name,
    stateDir: directory.path,
    address,
    url,
    audited,
    get list() {
      return required().list;
    },
    get mesh() {
      return required().mesh;
    },
    open: async () => {
      await opened?.mesh.close();
      opened = await open();
    },
    join: async (to, token) => {
      const self = { name, url };
      const input = { address: to, token, self, stateDir: directory.path, signal: NEVER };
      return (await joinCluster(input)).peers;
    },
    [Symbol.asyncDispose]: async () => {
      await opened?.mesh.close();
      await directory[Symbol.asyncDispose]();
    },
  };
}

/** The first host of a cluster, as `lifeboat init` makes it. */
export async function makeFirstHost(clock?: Clock): Promise<Host> {
  const host = await makeHost('h1', clock);
  await createIdentity(host);
  await host.open();
  return host;
}

/** What `loadConfig` returns for a configuration without `mesh.peers`. */
async function meshSection(
  name: string,
  stateDir: string,
): Promise<Required<Pick<Config['mesh'], 'tls' | 'peers'>>> {
  const config = { agent: { name }, mesh: { peers: [] } } as unknown as Config;
  const { tls, peers } = withIdentity(config, await readIdentity(stateDir)).mesh;
  if (tls === undefined) throw new Error('the host has no identity');
  return { tls, peers };
}
