import { addAbortListener } from 'node:events';
import { connect } from 'node:net';
import { AgentError } from '../../../base/agent-error.ts';
import type { HostFacts } from '../../../formats/host-facts.ts';
import type { OperationPlan } from '../../../formats/restore-plan.ts';
import { probeFrom } from '../../../health/survey/collect-facts.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { memberHosts } from '../expected-cluster.ts';

const PROBE_TIMEOUT_MS = 1500;
/** A busy host can miss the time limit of one probe. */
const ATTEMPTS = 2;

/** Returns the URLs that accept a TCP connection. */
export async function probeUrls(urls: readonly string[], signal: AbortSignal): Promise<string[]> {
  const answers = await Promise.all(urls.map(async (url) => ((await accepts(url, signal)) ? [url] : [])));
  return answers.flat();
}

async function accepts(url: string, signal: AbortSignal): Promise<boolean> {
  const { hostname, port, protocol } = new URL(url);
  if (protocol !== 'http:' && protocol !== 'https:') return false;
  const host = hostname.replace(/^\[(.*)\]$/, '$1');
  const socket = connect({ host, port: Number(port || (protocol === 'https:' ? 443 : 80)) });
  // With the option `signal`, Node 20 never removes its listener.
  using _abort = addAbortListener(signal, () => {
    socket.destroy(new Error('aborted'));
  });
  socket.setTimeout(PROBE_TIMEOUT_MS);
  return await new Promise((resolve) => {
    const end = (answered: boolean) => (): void => {
      socket.destroy();
      resolve(answered);
    };
    socket.once('connect', end(true)).once('timeout', end(false)).once('error', end(false));
  });
}

/**
 * Checks from every host that the planned peer URLs of the other hosts can be reached. Without
 * them, the members of the restored cluster would not find each other. A stopped etcd has no open
 * port, so only the URLs of running members are checked.
 *
 * @throws {AgentError} `GUARD_PEERS_UNREACHABLE` with every missing connection.
 */
export async function requireReachablePeers(
  call: CallAgent,
  { decided }: OperationPlan,
  facts: readonly HostFacts[],
  signal: AbortSignal,
): Promise<void> {
  const serving = memberHosts(decided);
  const running = facts.filter(({ found }) => found === 'running').map(({ agent }) => agent);
  const targets = serving.filter(({ agent }) => running.includes(agent));
  const found = await Promise.all(
    serving.map(async ({ agent }) => {
      const urls = targets.filter((target) => target.agent !== agent).flatMap(({ peerUrls }) => peerUrls);
      const closed = await unreachableFrom(call, agent, urls, signal);
      return closed.map((url) => {
        const owner = targets.find(({ peerUrls }) => peerUrls.includes(url))?.agent ?? '';
        return `${agent} cannot reach ${url} of ${owner}`;
      });
    }),
  );
  const missing = found.flat();
  if (missing.length === 0) return;
  throw new AgentError('GUARD_PEERS_UNREACHABLE', missing.join('; '));
}

async function unreachableFrom(
  call: CallAgent,
  agent: string,
  urls: readonly string[],
  signal: AbortSignal,
): Promise<readonly string[]> {
  let closed = urls;
  for (let attempt = 0; attempt < ATTEMPTS && closed.length > 0; attempt += 1) {
    const answering = await probeFrom(call, agent, closed, signal);
    closed = closed.filter((url) => !answering.includes(url));
  }
  return closed;
}
