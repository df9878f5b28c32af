import type { LabHost } from '../support/lab-cluster.ts';
import { TcpProxy } from '../support/tcp-proxy.ts';

/** The IDs of a member in hex, as etcd sends them to its peers. */
interface Member {
  readonly clusterId: string;
  readonly memberId: string;
}

/**
 * A proxy in front of each peer port. A cut applies to one cluster only: the lab repairs the network
 * when a restore starts a new one.
 */
export class PeerNetwork implements AsyncDisposable {
  readonly #listenPorts: ReadonlyMap<string, number>;
  readonly #proxies = new Map<string, TcpProxy>();
  readonly #cut = new Map<string, Member>();

  /** @param listenPorts - The port on which the etcd of each host listens. Empty: there are no proxies. */
  constructor(listenPorts: ReadonlyMap<string, number>) {
    this.#listenPorts = listenPorts;
  }

  listenUrlOf({ name, peerUrl }: LabHost): string {
    const port = this.#listenPorts.get(name);
    return port === undefined ? peerUrl : `http://127.0.0.1:${port}`;
  }

  async open({ name, peerUrl }: LabHost): Promise<void> {
    const targetPort = this.#listenPorts.get(name);
    if (targetPort === undefined || this.#proxies.has(name)) return;
    const proxy = new TcpProxy({
      targetPort,
      faultOf: (head) => (this.#isCut(name, head.toLowerCase()) ? { cutAfterBytes: 0 } : undefined),
    });
    this.#proxies.set(name, await proxy.listen(Number(new URL(peerUrl).port)));
  }

  /** A host that is off accepts no connection. */
  async close({ name }: Pick<LabHost, 'name'>): Promise<void> {
    await this.#proxies.get(name)?.[Symbol.asyncDispose]();
    this.#proxies.delete(name);
  }

  cutOff({ name }: LabHost, member: Member): void {
    this.#cut.set(name, member);
    for (const proxy of this.#proxies.values()) proxy.cut();
  }

  reconnect({ name }: LabHost): void {
    this.#cut.delete(name);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const name of this.#listenPorts.keys()) await this.close({ name });
  }

  #isCut(target: string, head: string): boolean {
    return [...this.#cut].some(
      ([name, { clusterId, memberId }]) =>
        head.includes(`x-etcd-cluster-id: ${clusterId}\r`) &&
        (name === target || head.includes(`x-server-from: ${memberId}\r`)),
    );
  }
}
