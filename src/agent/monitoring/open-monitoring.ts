import { readdir } from 'node:fs/promises';
import { performance } from 'node:perf_hooks';
import { AgentError, messageOf } from '../../base/errors/agent-error.ts';
import { repeat } from '../../base/tasks/repeat.ts';
import { memoize } from '../../base/time/memoize.ts';
import { withTimeLimit } from '../../base/time/time-limit.ts';
import { withinTime } from '../../base/time/within-time.ts';
import type { ReadinessCheck } from '../../formats/methods/control.ts';
import type { ClusterStatus } from '../../formats/status/cluster-status.ts';
import type { MonitoringView } from '../http/monitoring-request.ts';
import { openMonitoringServer, type MonitoringServer } from '../http/monitoring-server.ts';
import { readPageFiles } from '../http/page-files.ts';
import type { AgentParts } from '../parts/agent-parts.ts';
import type { ListenerState } from '../parts/monitor-facts.ts';
import { readClusterStatus, readFingerprints, readOperation } from '../status/cluster-status.ts';
import { agentStatus } from '../status/status.ts';
import { ClusterWatch } from './cluster-watch.ts';
import { metricSamples } from './metric-samples.ts';
import { METRICS_CONTENT_TYPE, renderMetrics, sample, type Sample } from './metrics.ts';

/** Less than the default scrape timeout of Prometheus, 10 seconds. */
const STATUS_TIMEOUT_MS = 8000;
/** Limits the delay of a scrape while etcd hangs or has no quorum. */
const ETCD_TIMEOUT_MS = 2000;
/** Results are cached for this long, in milliseconds. */
const STATUS_CACHE_MS = 1000;
const RETRY_LISTEN_MS = 5000;

export function listenerState({ monitoring }: AgentParts['config']): ListenerState | undefined {
  const { enabled, listen } = monitoring;
  if (!enabled) return undefined;
  const host = listen.host.includes(':') ? `[${listen.host}]` : listen.host;
  return { listen: `${host}:${listen.port}` };
}

/**
 * Opens the listener for metrics and probes. If the port is in use, logs the problem, continues without the listener and
 * retries until `close`.
 */
export async function openMonitoring(
  parts: AgentParts,
  verifyStateWritable: () => Promise<void>,
): Promise<{ close(): Promise<void> }> {
  const { clock, config, log, listener } = parts;
  if (listener === undefined) return { close: () => Promise.resolve() };
  const closing = new AbortController();
  const watch = new ClusterWatch({
    readStatus: async (signal) => withoutKeys(await readClusterStatus(parts, signal)),
    readFingerprints: (signal) => readFingerprints(parts, signal),
    readOperation: (signal) => readOperation(parts, signal),
    onOperation: (changed) => parts.operations.onChange(changed),
    clock,
    log,
  });
  const view = {
    ...probesOf(parts, verifyStateWritable, closing.signal),
    page: readPageFiles(),
    subscribe: watch.subscribe,
  };
  let server: MonitoringServer | undefined;
  const step = async (): Promise<void> => {
    if (server !== undefined) return;
    server = await openMonitoringServer({ listen: config.monitoring.listen, view, log });
    delete listener.problem;
    log.info({ listen: listener.listen }, 'serving metrics and probes');
  };
  const onFailure = (error: unknown): void => {
    listener.problem = messageOf(error);
  };
  await step().catch(onFailure);
  const job = { what: 'serve metrics and probes', everyMs: RETRY_LISTEN_MS, step, onFailure };
  const retrying = server === undefined ? repeat(job, parts, closing.signal).ended : undefined;
  return {
    close: async () => {
      closing.abort(new AgentError('CANCELLED', 'the agent is stopping'));
      await retrying;
      await watch.close();
      await server?.close();
    },
  };
}

/** The page has no login. */
function withoutKeys({ problems, ...status }: ClusterStatus): ClusterStatus {
  return { ...status, ...(problems && { problems: problems.map(({ keys: _, ...problem }) => problem) }) };
}

function probesOf(
  parts: AgentParts,
  verifyStateWritable: () => Promise<void>,
  signal: AbortSignal,
): Omit<MonitoringView, 'page' | 'subscribe'> {
  const { clock, monitor } = parts;
  const readStatus = memoize(
    () =>
      withinTime(statusWithin(parts, signal), {
        clock,
        timeoutMs: STATUS_TIMEOUT_MS,
        what: 'reading the status of etcd and the disks',
      }),
    { clock, cacheMs: () => STATUS_CACHE_MS },
  );
  return {
    health: async () => [loopCheck(), await stateCheck(verifyStateWritable)],
    readiness: async () => (await readStatus()).checks ?? [],
    metrics: async () => {
      const [status, facts, own] = await Promise.all([readStatus(), monitor.facts(), processSamples()]);
      return {
        contentType: METRICS_CONTENT_TYPE,
        text: await renderMetrics([...metricSamples(status, facts), ...own]),
      };
    },
  };
}

async function statusWithin(parts: AgentParts, signal: AbortSignal): ReturnType<typeof agentStatus> {
  const late = (): AgentError =>
    new AgentError('ETCD_TIMEOUT', `etcd did not respond within ${ETCD_TIMEOUT_MS} ms`);
  return await withTimeLimit({ clock: parts.clock, timeoutMs: ETCD_TIMEOUT_MS, signal, late }, (limited) =>
    agentStatus(parts, limited),
  );
}

function loopCheck(): ReadinessCheck {
  return { check: 'loop', passed: true, message: 'the event loop is running' };
}

async function stateCheck(verify: () => Promise<void>): Promise<ReadinessCheck> {
  try {
    await verify();
    return { check: 'state', passed: true, message: 'the state directory is writable' };
  } catch (error) {
    return { check: 'state', passed: false, message: messageOf(error) };
  }
}

/** Returns the metrics of the agent process. */
async function processSamples(): Promise<Sample[]> {
  const { user, system } = process.cpuUsage();
  const openFiles = await readdir('/proc/self/fd').catch(() => undefined);
  return [
    sample('process_cpu_seconds_total', (user + system) / 1e6),
    sample('process_resident_memory_bytes', process.memoryUsage.rss()),
    sample('process_start_time_seconds', performance.timeOrigin / 1000),
    ...(openFiles === undefined ? [] : [sample('process_open_fds', openFiles.length)]),
    sample('etcd_lifeboat_event_loop_busy_seconds_total', performance.eventLoopUtilization().active / 1000),
  ];
}
