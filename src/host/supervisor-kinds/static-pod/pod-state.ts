import { basename } from 'node:path';
import { startTimeOf } from '../../procfs/process-identity.ts';
import type { EtcdState } from '../../supervisor/supervisor.ts';
import type { Kubelet } from './kubelet.ts';
import { lastLinesOf, logsOfPod } from './pod-log.ts';
import { isRuntimeHelper } from './pod-processes.ts';
import type { SupervisedPod } from './supervised-pod.ts';

/** An etcd that cannot use its data or its settings exits within this time. */
const QUICK_EXIT_MS = 30_000;

/** Returns the state of the etcd in a pod. Read-only. */
export async function stateOfPod(
  pod: SupervisedPod,
  { kubelet, podLogDir }: { readonly kubelet: Kubelet; readonly podLogDir: string },
  signal: AbortSignal,
): Promise<EtcdState> {
  const name = await pod.name();
  const processes = await pod.processes(name);
  // A shell can be the first process of the container.
  const main = processes.find(({ argv: [program = ''] }) => basename(program) === 'etcd') ?? processes[0];
  if (main !== undefined) {
    const state = isRuntimeHelper(main) ? 'starting' : 'running';
    return { state, pid: main.pid, startedAt: await startTimeOf(main) };
  }
  const { path, parkedPath } = pod.file;
  const [log] = await logsOfPod(podLogDir, name);
  const withLog = async (line: string): Promise<string> =>
    `${line}\n${log === undefined ? '' : await lastLinesOf(log)}`.trimEnd();
  if (!(await pod.file.isInPlace())) {
    const isParked = (await pod.file.parkedAtMs()) !== undefined;
    return {
      state: 'stopped',
      detail: await withLog(isParked ? `its manifest is parked as ${parkedPath}` : `${path} does not exist`),
    };
  }
  const problem = await kubelet.findProblem(signal);
  if (problem !== undefined) return { state: 'stopped', detail: problem };
  if (log === undefined) return { state: 'starting', detail: 'the kubelet has not started etcd yet' };
  return {
    state: 'starting',
    detail: await withLog(`etcd exited, and the kubelet waits before restart ${log.restarts + 1}`),
    // The kubelet keeps only the last log, so the earlier runs count like the last one.
    quickExits: log.lengthMs < QUICK_EXIT_MS ? log.restarts + 1 : 0,
  };
}
