import { AgentError } from '../../../base/errors/agent-error.ts';
import { formatDuration } from '../../../base/text/units.ts';
import type { Clock } from '../../../base/time/clock.ts';
import type { Kubelet } from './kubelet.ts';
import { lastLinesOf, logsOfPod, type RunLog } from './pod-log.ts';
import { isRuntimeHelper } from './pod-processes.ts';
import { POLL_MS, type SupervisedPod } from './supervised-pod.ts';

interface Watched {
  readonly pod: SupervisedPod;
  readonly kubelet: Kubelet;
  readonly clock: Clock;
  readonly podLogDir: string;
  readonly startTimeoutMs: number;
  readonly settleMs: number;
  /** The paths of the logs from before the manifest returned. */
  readonly oldLogs: readonly string[];
}

/** The kubelet's unit restarts it after 10 s. */
const KUBELET_RETURN_MS = 15_000;

/**
 * Resolves when the kubelet has started etcd, and it did not exit at once.
 *
 * @throws {AgentError} `ETCD_START_FAILED`
 */
export async function watchStart(watched: Watched, signal: AbortSignal): Promise<void> {
  const { pod, clock, podLogDir, oldLogs, settleMs } = watched;
  const name = await pod.name();
  const requireTimeLeft = limitOf(watched);
  let first: { readonly pid: number; readonly atMs: number } | undefined;
  const newLogs = async (): Promise<RunLog[]> =>
    (await logsOfPod(podLogDir, name)).filter(({ path }) => !oldLogs.includes(path));
  for (;;) {
    // The logs come first: lines without a process then prove an exit that was too quick to see.
    const hasRun = (await newLogs()).some(({ sizeBytes, restarts }) => sizeBytes > 0 || restarts > 0);
    const [process] = (await pod.processes(name)).filter((one) => !isRuntimeHelper(one));
    if (first === undefined ? hasRun && process === undefined : process?.pid !== first.pid)
      throw await exited(await newLogs(), watched);
    if (process === undefined) await requireTimeLeft(signal);
    else first ??= { pid: process.pid, atMs: clock.now() };
    if (first !== undefined && clock.now() >= first.atMs + settleMs) return;
    await clock.sleep(POLL_MS, signal);
  }
}

/** A kubelet that is down ends the wait early. */
function limitOf({ pod, kubelet, clock, startTimeoutMs }: Watched): (signal: AbortSignal) => Promise<void> {
  const beganAtMs = clock.now();
  let healthyAtMs = beganAtMs;
  return async (signal) => {
    const problem = await kubelet.findProblem(signal);
    if (problem === undefined) healthyAtMs = clock.now();
    const isLate = clock.now() >= beganAtMs + startTimeoutMs;
    if (problem !== undefined && (isLate || clock.now() >= healthyAtMs + KUBELET_RETURN_MS))
      throw new AgentError('ETCD_START_FAILED', `etcd did not start, because ${problem}`, {
        details: { isKubeletDown: true },
      });
    if (!isLate) return;
    const message = `the kubelet did not start the pod of ${pod.file.path} within ${formatDuration(startTimeoutMs)}. See \`${kubelet.logCommand}\``;
    throw new AgentError('ETCD_START_FAILED', message);
  };
}

async function exited(logs: readonly RunLog[], { kubelet }: Watched): Promise<AgentError> {
  const log = logs.find(({ sizeBytes }) => sizeBytes > 0);
  const lines =
    log === undefined ? `etcd wrote no log. See \`${kubelet.logCommand}\`` : await lastLinesOf(log);
  return new AgentError('ETCD_START_FAILED', `etcd exited right after its start\n${lines}`);
}
