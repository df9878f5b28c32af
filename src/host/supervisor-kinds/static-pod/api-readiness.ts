import type { PodContainer } from '../../discovery/pods/pod-manifest.ts';
import { readStaticPod } from '../../discovery/pods/static-pods.ts';
import { errorLines } from '../../supervisor/error-lines.ts';
import { apiServerOf, askApiServer, endpointUrlsOf, readyUrlsOf } from './api-server.ts';
import type { Kubelet } from './kubelet.ts';
import { lastLinesOf, logsOfPod } from './pod-log.ts';
import type { SupervisedPod } from './supervised-pod.ts';

/** See `ControlPlane`. */
export async function findNotReady(
  pods: readonly SupervisedPod[],
  { kubelet, podLogDir }: { readonly kubelet: Kubelet; readonly podLogDir: string },
  signal: AbortSignal,
): Promise<string | undefined> {
  const found = await findApiServer(pods);
  if (found === undefined) return undefined;
  const { pod, container } = found;
  if (!(await pod.file.isInPlace()))
    return `the manifest of the API server is parked as ${pod.file.parkedPath}`;
  // A manifest returns only after the old processes have ended, so this is a new one.
  if ((await pod.processes()).length > 0)
    return await askApiServer(container, readyUrlsOf(container.argv), signal);
  const problem = await kubelet.findProblem(signal);
  if (problem !== undefined) return problem;
  const [log] = await logsOfPod(podLogDir, await pod.name());
  if (log === undefined) return `the API server does not run. See \`${kubelet.logCommand}\``;
  return `the API server does not run. ${log.path} ends with: ${errorLines((await lastLinesOf(log)).split('\n').at(-1) ?? '')}`;
}

/** See `ControlPlane`. */
export async function findDeadEndpoint(
  pods: readonly SupervisedPod[],
  signal: AbortSignal,
): Promise<string | undefined> {
  const found = await findApiServer(pods);
  return found && (await askApiServer(found.container, await endpointUrlsOf(found.pod.file.path), signal));
}

async function findApiServer(
  pods: readonly SupervisedPod[],
): Promise<{ readonly pod: SupervisedPod; readonly container: PodContainer } | undefined> {
  for (const pod of pods) {
    const manifest = await readStaticPod(pod.file.path).catch(() => undefined);
    const container = manifest && apiServerOf(manifest);
    if (container !== undefined) return { pod, container };
  }
  return undefined;
}
