import { readFile } from 'node:fs/promises';
import type { RequestOptions } from 'node:https';
import { isIPv6 } from 'node:net';
import { basename } from 'node:path';
import { messageOf } from '../../../base/agent-error.ts';
import { readLongFlags } from '../../discovery/launch.ts';
import { hostPathOf, type PodContainer, type PodManifest } from '../../discovery/pod-manifest.ts';
import { lookAtUrl, type HttpAnswer } from './http-look.ts';

const PROGRAM = 'kube-apiserver';
const MAX_CHECKS = 4;

export function apiServerOf({ containers }: PodManifest): PodContainer | undefined {
  return containers.find(({ name, argv: [program = ''] }) => [name, basename(program)].includes(PROGRAM));
}

/** The advertised address can be that of a load balancer, where another host would answer. */
export function readyUrlOf(argv: readonly string[]): string {
  const flags = readLongFlags(argv);
  const bound = flags.get('bind-address') ?? '0.0.0.0';
  const address = { '0.0.0.0': '127.0.0.1', '::': '::1' }[bound] ?? bound;
  return `https://${isIPv6(address) ? `[${address}]` : address}:${flags.get('secure-port') ?? '6443'}/readyz`;
}

/** Names the checks that failed: the lines `[-]etcd failed: reason withheld`. */
export function describeNotReady({ status, body }: HttpAnswer): string {
  const failed = [...body.matchAll(/^\[-\](\S+)/gm)].map(([, name]) => name);
  if (failed.length === 0) return `has status ${status}`;
  const more = failed.length > MAX_CHECKS ? ` and ${failed.length - MAX_CHECKS} more` : '';
  return `waits for ${failed.slice(0, MAX_CHECKS).join(', ')}${more}`;
}

/** Asks the API server in this container once. Returns why it is not ready, or `undefined`. */
export async function askApiServer(
  container: PodContainer,
  signal: AbortSignal,
): Promise<string | undefined> {
  const url = readyUrlOf(container.argv);
  try {
    const trust = await trustOf(container);
    let answer = await lookAtUrl(url, trust, signal);
    // With --anonymous-auth=false. Every user with a valid certificate may read /readyz.
    if ([401, 403].includes(answer.status))
      answer = await lookAtUrl(url, { ...trust, ...(await clientOf(container)) }, signal);
    return answer.status === 200 ? undefined : `${url} ${describeNotReady(answer)}`;
  } catch (error) {
    signal.throwIfAborted();
    return `${url} does not answer: ${messageOf(error)}`;
  }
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
