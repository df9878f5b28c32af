import { generateX25519Identity, identityToRecipient } from 'age-encryption';
import { afterAll, afterEach, beforeEach, expect } from 'vitest';
import { labFailure } from '../../tools/test-run/lab-failure.ts';
import { problemsIn } from '../hosts/doctor-problems.ts';
import { documentedSteps } from '../hosts/documented-commands.ts';
import type { HostLab, LabPlace } from '../hosts/host-lab.ts';
import type { Host } from '../hosts/host.ts';
import { joinCommandFor, offerPackage, Operator } from '../hosts/set-up-cluster.ts';
import type { ThreeHosts } from '../hosts/stories/cluster.ts';
import { BUCKET_HOST, openLabBucket } from '../hosts/stories/lab-bucket.ts';
import { KIT_PATHS } from '../hosts/stories/site.ts';
import { Story, type StoryFacts } from '../hosts/stories/story.ts';
import { RUNS_ALL } from '../support/all-cases.ts';
import {
  attachKubernetesLab,
  foundCluster,
  installNodes,
  nodesOf,
  openKubernetesLab,
  type Nodes,
} from './kubernetes-lab.ts';
import { EVENTUALLY, expectControlPlanes } from './on-nodes.ts';

const PAGE = 'kubernetes.md';
const OPEN_LAB = process.env['LIFEBOAT_KUBERNETES_LAB'];

/** A cluster of kubeadm in production, and its operator. */
export class KubeadmSite<N extends Nodes = ThreeHosts> implements AsyncDisposable {
  /** All that was typed, with the output. */
  readonly transcript: string[] = [];
  readonly operator = new Operator(this.transcript);
  nodes!: N;
  /** The content of the recovery kit, by the path where the operator puts it. Empty without a bucket. */
  readonly kit = new Map<string, string>();
  readonly #resources: AsyncDisposable[] = [];
  readonly #done = new Map<unknown, Promise<unknown>>();
  #lab: HostLab | undefined;

  /** Makes the cluster, without agents. Dispose of the site also if this fails. */
  async open(choose: (hosts: ThreeHosts) => N): Promise<void> {
    const isNew = OPEN_LAB === undefined;
    this.#lab = this.#defer(
      await (isNew ? openKubernetesLab() : attachKubernetesLab(JSON.parse(OPEN_LAB) as LabPlace)),
    );
    this.nodes = choose(nodesOf(this.#lab));
    await offerPackage(this.#lab);
    if (!isNew) return;
    try {
      await installNodes(this.nodes);
      await foundCluster(this.nodes);
    } catch (error) {
      throw labFailure(`kubeadm made no cluster: ${String(error)}`, error);
    }
  }

  /** For what a later test builds on: it happens then, unless an earlier test has done it on this site. */
  async once<T>(step: (site: this) => Promise<T>): Promise<T> {
    if (!this.#done.has(step)) this.#done.set(step, step(this));
    return (await this.#done.get(step)) as T;
  }

  story(heading: string, facts: StoryFacts): Story {
    return new Story(this, heading, { page: PAGE, ...facts });
  }

  /** Types "Set up". With `hasBucket`, adds the options of docs/offsite.md, and fills the kit. */
  async setUpAgents(hasBucket: boolean): Promise<void> {
    const [first, ...others] = this.nodes;
    const [steps = []] = await documentedSteps(PAGE, 'Set up');
    expect(steps.map(({ role }) => role)).toEqual(['each', 'first', 'others', 'any']);
    const [install = '', init = '', join = ''] = steps.map(({ command }) => command);
    const options = hasBucket ? await this.#openBucket() : { init: '', join: '' };
    await Promise.all(this.nodes.map((node) => this.operator.type(node, install)));
    const output = await this.operator.type(first, `${init}${options.init}`);
    for (const node of others) {
      const command = join.replace('lifeboat join ADDRESS', joinCommandFor(node, output));
      await this.operator.type(node, `${command}${options.join}`);
    }
    if (hasBucket)
      this.kit.set(KIT_PATHS.RECOVERY_FILE, await first.shell('cat /etc/etcd-lifeboat/recovery-*.yaml'));
  }

  async #openBucket(): Promise<{ init: string; join: string }> {
    if (this.#lab === undefined) throw new Error('the site is not open');
    const bucket = await openLabBucket(this.#lab, (resource) => this.#defer(resource));
    const key = await generateX25519Identity();
    this.kit.set(KIT_PATHS.KEY, key).set(KIT_PATHS.CREDENTIALS, bucket.credentials);
    for (const node of this.nodes)
      await node.write(KIT_PATHS.CREDENTIALS, bucket.credentials, { mode: 0o600 });
    await this.nodes[0].write('/root/s3-ca.pem', bucket.ca);
    const join = ` --s3-credentials ${KIT_PATHS.CREDENTIALS}`;
    const store = `--offsite ${bucket.location} --s3-endpoint https://${BUCKET_HOST.name} --s3-ca /root/s3-ca.pem`;
    return { init: ` ${store} --encrypt-to ${await identityToRecipient(key)}${join}`, join };
  }

  /** The journals of the agents and kubelets. */
  async journals(): Promise<string> {
    const nodes: readonly Host[] = this.#lab === undefined ? [] : this.nodes;
    const script = '(journalctl -u kubelet -n 20; journalctl -u lifeboat -n 80) | cut -c -500';
    const parts = nodes.map(
      async (node) => `==== ${node.name}\n${(await node.try('sh', '-c', script)).stdout}\n`,
    );
    return (await Promise.all(parts)).join('');
  }

  #defer<T extends AsyncDisposable>(resource: T): T {
    this.#resources.push(resource);
    return resource;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    for (const resource of this.#resources.toReversed()) await resource[Symbol.asyncDispose]();
  }
}

/**
 * Lets the tests of a suite share one site, because it takes a minute to make. After a failure, the
 * next test gets a new one.
 */
export function shareSite<N extends Nodes>(
  choose: (hosts: ThreeHosts) => N,
  onOpen: (site: KubeadmSite<N>) => void,
): void {
  let site: KubeadmSite<N> | undefined;
  const close = async (): Promise<void> => {
    await site?.[Symbol.asyncDispose]();
    site = undefined;
  };
  beforeEach(async () => {
    if (site !== undefined) return;
    site = new KubeadmSite();
    onOpen(site);
    await site.open(choose);
  });
  afterEach(async ({ task }) => {
    if (site === undefined) return;
    const hasFailed = task.result?.state === 'fail';
    const lines = [`==== ${task.name}`, ...site.transcript.splice(0), ''];
    if (hasFailed) process.stderr.write(await site.journals());
    if (hasFailed || RUNS_ALL) process.stderr.write(lines.join('\n'));
    if (hasFailed) await close();
  });
  afterAll(close);
}

export async function setUp(site: KubeadmSite<Nodes>): Promise<void> {
  await site.setUpAgents(RUNS_ALL);
}

/** The end of every story: all control planes run, and the last command of "Set up" finds nothing. */
export async function expectGreen({ nodes, transcript }: KubeadmSite<Nodes>): Promise<void> {
  await expectControlPlanes(nodes);
  const [steps = []] = await documentedSteps(PAGE, 'Set up');
  const doctor = steps.at(-1)?.command ?? '';
  let report = '';
  const look = async (): Promise<object> => {
    const { exitCode, stdout } = await nodes[0].type(doctor, () => undefined);
    report = stdout;
    return { exitCode, problems: problemsIn(stdout) };
  };
  // An agent can still be dialling a peer.
  try {
    await expect.poll(look, { ...EVENTUALLY, timeout: 60_000 }).toEqual({ exitCode: 0, problems: [] });
  } finally {
    transcript.push(`${nodes[0].name}# ${doctor}\n${report}`);
  }
}
