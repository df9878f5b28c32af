import { writeFile } from 'node:fs/promises';
import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { execa } from 'execa';
import { temporaryDirectory } from '../../support/temporary-directory.ts';
import { makeDocumentedCertificates } from '../documented-certificates.ts';
import { openHostLab, type HostLab } from '../host-lab.ts';
import type { Host } from '../host.ts';
import { hostsFile } from '../operator-files.ts';
import { joinCommandFor, offerPackage, Operator } from '../set-up-cluster.ts';
import { Cluster, type ThreeHosts } from './cluster.ts';
import { BUCKET_HOST, openLabBucket, type LabBucket } from './lab-bucket.ts';

/** Production, a replacement, staging, and the successor of production. Fewer run at a time. */
const MACHINES = 10;

/** Where the operator puts the parts of the recovery kit, by their placeholders in the runbook. */
export const KIT_PATHS = {
  RECOVERY_FILE: '/root/recovery.yaml',
  CREDENTIALS: '/root/s3-credentials',
  KEY: '/root/backup.key',
} as const;
type KitPart = keyof typeof KIT_PATHS;

/** A cluster in production with copies in a bucket, its recovery kit, and spare machines. */
export class Site implements AsyncDisposable {
  /** All that operators typed, with the output. */
  readonly transcript: string[] = [];
  production!: Cluster;
  bucket!: LabBucket;
  /** What `init` printed on the first day. */
  firstOutput = '';
  readonly #resources: AsyncDisposable[] = [];
  readonly #kit: Record<KitPart, string> = { RECOVERY_FILE: '', CREDENTIALS: '', KEY: '' };
  #lab!: HostLab;
  #usedMachines = 0;

  /** Sets up production as docs/install.md says. Dispose of the site also if this fails. */
  async open(etcdDirectory: string | undefined): Promise<void> {
    this.#lab = this.#defer(await openHostLab(MACHINES, etcdDirectory));
    await offerPackage(this.#lab);
    this.bucket = await openLabBucket(this.#lab, (resource) => this.#defer(resource));
    this.#kit.CREDENTIALS = this.bucket.credentials;
    this.#kit.KEY = await generateX25519Identity();
    this.production = await this.newCluster();
    const { hosts } = this.production;
    await Promise.all(hosts.map((host) => host.run('systemctl', 'start', 'etcd')));
    for (const name of ['a', 'b', 'c']) await this.production.put(`/first/${name}`);
    await this.#setUpAgents(hosts);
  }

  async #setUpAgents([first, ...others]: ThreeHosts): Promise<void> {
    const operator = new Operator(this.transcript);
    const credentials = `--s3-credentials ${KIT_PATHS.CREDENTIALS}`;
    await first.write('/root/s3-ca.pem', this.bucket.ca);
    const options = [
      `--offsite ${this.bucket.location} --encrypt-to ${await identityToRecipient(this.#kit.KEY)}`,
      `--s3-endpoint https://${BUCKET_HOST.name} --s3-ca /root/s3-ca.pem ${credentials}`,
    ];
    const output = await operator.setUpFirst(first, options.join(' '));
    this.firstOutput = output;
    // Before the others join: the kit must stay valid.
    this.#kit.RECOVERY_FILE = await first.shell('cat /etc/etcd-lifeboat/recovery-*.yaml');
    for (const host of others) await operator.type(host, `${joinCommandFor(host, output)} ${credentials}`);
  }

  /** A machine with a name and an address that were never used. It is off. */
  spareHost(): Host {
    const host = this.#lab.hosts[this.#usedMachines];
    if (host === undefined) throw new Error('the lab has too few machines');
    this.#usedMachines += 1;
    return host;
  }

  /** Three new hosts as `installHost` leaves them. Their etcd has a CA of its own, and must get `keys`. */
  async newCluster(keys?: ReadonlyMap<string, string>): Promise<Cluster> {
    const { path: pki } = this.#defer(await temporaryDirectory());
    await makeDocumentedCertificates(
      pki,
      this.#lab.hosts.map(({ fqdn }) => fqdn),
    );
    const cluster = new Cluster([this.spareHost(), this.spareHost(), this.spareHost()], pki, keys);
    await Promise.all(cluster.hosts.map((host) => this.installHost(host, cluster)));
    return cluster;
  }

  /** Gives a host a new disk with a configured etcd that has not started, the package, and the bucket's credentials. */
  async installHost(host: Host, cluster = this.production): Promise<void> {
    if (host.isOn) await host.powerCut();
    await host.install();
    await host.boot();
    await cluster.configureEtcd(host);
    // In place of DNS.
    await writeFile(
      host.path('/etc/hosts'),
      `${hostsFile(this.#lab.hosts)}${BUCKET_HOST.address} ${BUCKET_HOST.name}\n`,
    );
    await this.#addPackage(host);
  }

  /** Like `installHost` for a host that is off, but its /etc is left. So etcd starts at boot, without data. */
  async installHostWithOldEtc(host: Host): Promise<void> {
    await using kept = await temporaryDirectory();
    await execa('cp', ['-a', host.pathOnDisk('/etc'), kept.path]);
    await host.install();
    await execa('cp', ['-a', '--remove-destination', `${kept.path}/etc`, host.pathOnDisk('/')]);
    await host.boot();
    await this.#addPackage(host);
  }

  async #addPackage(host: Host): Promise<void> {
    await new Operator(this.transcript).installPackage(host);
    await this.handOver(host, 'CREDENTIALS');
  }

  /** Copies parts of the kit to a host, for root only. */
  async handOver(host: Host, ...parts: KitPart[]): Promise<void> {
    for (const part of parts) await host.write(KIT_PATHS[part], `${this.#kit[part]}\n`, { mode: 0o600 });
  }

  /** The transcript, and the journals of the hosts that run. */
  async report(): Promise<string> {
    const running = this.#usedMachines === 0 ? [] : this.#lab.hosts.filter(({ isOn }) => isOn);
    const journals = await Promise.all(
      running.map(async (host) => `==== ${host.name}\n${await host.journal()}`),
    );
    return [...journals, '==== typed', ...this.transcript, ''].join('\n');
  }

  #defer<T extends AsyncDisposable>(resource: T): T {
    this.#resources.push(resource);
    return resource;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const resource of this.#resources.toReversed()) await resource[Symbol.asyncDispose]();
  }
}
