import { addAbortListener } from 'node:events';
import { connect } from 'node:net';
import { AgentError } from '../../../base/errors/agent-error.ts';
import { systemClock } from '../../../base/time/clock.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { OperationPlan } from '../../../formats/recovery/plan.ts';
import { FACTS_TIMEOUT_MS, probeFrom } from '../../../health/survey/collect-facts.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';
import { memberHosts } from '../operation/expected-cluster.ts';

const PROBE_TIMEOUT_MS = 1500;
/** The kubelet gives a pod 30 s to stop. */
const SETTLE = { withinMs: 35_000, everyMs: 1000 };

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
 * port, so only the URLs of running members are checked. Each gets a second probe, because a busy
 * host can miss the time limit of one, and a member can have stopped since its facts were read.
 *
 * @throws {AgentError} `GUARD_PEERS_UNREACHABLE` with every missing connection.
 */
export async function requireReachablePeers(
  call: CallAgent,
  { decided }: OperationPlan,
  facts: readonly HostFacts[],
  signal: AbortSignal,
): Promise<void> {
  const endMs = performance.now() + SETTLE.withinMs;
  for (let [current, isFirst] = [facts, true]; ; isFirst = false) {
    const missing = await findMissing(call, decided, current, signal);
    if (missing.length === 0) return;
    const owners = current.filter(({ agent }) => missing.some(({ owner }) => owner === agent));
    // An etcd that is stopping or starting has a process, but no open port, and does not answer.
    const mayChange = owners.some(({ etcdProblem, etcd }) => etcd === undefined && etcdProblem !== undefined);
    if (!isFirst && (!mayChange || performance.now() > endMs))
      throw new AgentError('GUARD_PEERS_UNREACHABLE', missing.map(({ text }) => text).join('; '));
    if (!isFirst) await systemClock.sleep(SETTLE.everyMs, signal);
    const options = { timeoutMs: FACTS_TIMEOUT_MS, signal };
    current = await Promise.all(
      owners.map((host) => call(host.agent, 'host.facts', {}, options).catch(() => host)),
    );
  }
}

async function findMissing(
  call: CallAgent,
  decided: OperationPlan['decided'],
  facts: readonly HostFacts[],
  signal: AbortSignal,
): Promise<{ readonly owner: string; readonly text: string }[]> {
  const serving = memberHosts(decided);
  const running = facts.filter(({ found }) => found === 'running').map(({ agent }) => agent);
  const targets = serving.filter(({ agent }) => running.includes(agent));
  const found = await Promise.all(
    serving.map(async ({ agent }) => {
      const urls = targets.filter((target) => target.agent !== agent).flatMap(({ peerUrls }) => peerUrls);
      const answering = urls.length === 0 ? [] : await probeFrom(call, agent, urls, signal);
      return urls
        .filter((url) => !answering.includes(url))
        .map((url) => {
          const owner = targets.find(({ peerUrls }) => peerUrls.includes(url))?.agent ?? '';
          return { owner, text: `${agent} cannot reach ${url} of ${owner}` };
        });
    }),
  );
  return found.flat();
}
