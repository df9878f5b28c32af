import { readFile } from 'node:fs/promises';
import type { RequestOptions } from 'node:https';
import { isIPv6 } from 'node:net';
import { basename, join } from 'node:path';
import { messageOf } from '../../../base/errors/agent-error.ts';
import { ifPresent } from '../../../base/files/if-present.ts';
import { MAX_SETTINGS_BYTES, readInputText } from '../../../base/files/input-file.ts';
import { withoutFinalSlashes } from '../../../base/text/final-slashes.ts';
import { serverOfKubeconfig } from '../../config/of-etcd/kubeconfig.ts';
import { readLongFlags } from '../../discovery/launch/launch.ts';
import { hostPathOf, type PodContainer, type PodManifest } from '../../discovery/pods/pod-manifest.ts';
import { lookAtUrl, type HttpAnswer } from './http-look.ts';

const PROGRAM = 'kube-apiserver';
const MAX_CHECKS = 4;

export function apiServerOf({ containers }: PodManifest): PodContainer | undefined {
  return containers.find(({ name, argv: [program = ''] }) => [name, basename(program)].includes(PROGRAM));
}

/** The advertised address can be that of a load balancer, where another host would answer. */
export function readyUrlsOf(argv: readonly string[]): string[] {
  const flags = readLongFlags(argv);
  const bound = flags.get('bind-address') ?? '0.0.0.0';
  // Go listens on both families for either wildcard, and a host can lack one loopback address.
  const addresses = /^[0:.]+$/.test(bound) ? ['127.0.0.1', '::1'] : [bound];
  const port = flags.get('secure-port') ?? '6443';
  return addresses.map((address) => `https://${isIPv6(address) ? `[${address}]` : address}:${port}/readyz`);
}

/** Names the checks that failed: the lines `[-]etcd failed: reason withheld`. */
export function describeNotReady({ status, body }: HttpAnswer): string {
  const failed = [...body.matchAll(/^\[-\](\S+)/gm)].map(([, name]) => name);
  if (failed.length === 0) return `has status ${status}`;
  const more = failed.length > MAX_CHECKS ? ` and ${failed.length - MAX_CHECKS} more` : '';
  return `waits for ${failed.slice(0, MAX_CHECKS).join(', ')}${more}`;
}

/**
 * Asks the first URL that answers, with the certificates of the API server in this container.
 * Returns why it is not ready, or `undefined`.
 */
export async function askApiServer(
  container: PodContainer,
  urls: readonly string[],
  signal: AbortSignal,
): Promise<string | undefined> {
  let problem: string | undefined;
  for (const url of urls) {
    try {
      const trust = await trustOf(container);
      let answer = await lookAtUrl(url, trust, signal);
      // With --anonymous-auth=false. Every user with a valid certificate may read /readyz.
      if ([401, 403].includes(answer.status))
        answer = await lookAtUrl(url, { ...trust, ...(await clientOf(container)) }, signal);
      return answer.status === 200 ? undefined : `${url} ${describeNotReady(answer)}`;
    } catch (error) {
      signal.throwIfAborted();
      problem ??= `${url} does not answer: ${messageOf(error)}`;
    }
  }
  return problem;
}

/**
 * Returns the URL for readiness at `controlPlaneEndpoint`, which kubeadm writes into admin.conf
 * beside the directory of the manifests. None if the node has no such file.
 *
 * @throws {AgentError} `FILE_UNREADABLE`
 */
export async function endpointUrlsOf(manifest: string): Promise<string[]> {
  const path = join(manifest, '../../admin.conf');
  const text = await ifPresent(readInputText(path, MAX_SETTINGS_BYTES));
  if (text === undefined) return [];
  const server = serverOfKubeconfig(text, path);
  return server === undefined ? [] : [`${withoutFinalSlashes(server)}/readyz`];
}

/** Trusts the CA of the cluster, and the server's own certificate in case another CA has signed it. */
async function trustOf(container: PodContainer): Promise<RequestOptions> {
  const files = await Promise.all(['client-ca-file', 'tls-cert-file'].map((flag) => fileOf(container, flag)));
  return {
    ca: files.filter((file) => file !== undefined),
    allowPartialTrustChain: true,
    // kubeadm's certificate does not name the loopback address.
    checkServerIdentity: () => undefined,
  };
}

async function clientOf(container: PodContainer): Promise<RequestOptions> {
  const cert = await fileOf(container, 'kubelet-client-certificate');
  const key = await fileOf(container, 'kubelet-client-key');
  return cert === undefined || key === undefined ? {} : { cert, key };
}

async function fileOf(container: PodContainer, flag: string): Promise<Buffer | undefined> {
  const inside = readLongFlags(container.argv).get(flag);
  const path = inside === undefined ? undefined : hostPathOf(container, inside);
  return path === undefined ? undefined : await readFile(path);
}
