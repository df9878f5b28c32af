import { realpathSync } from 'node:fs';
import { dirname } from 'node:path';
import { AgentError, messageOf } from '../../../base/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { shellWord } from '../../../base/shell-word.ts';
import type { NextStart } from '../../discovery/check-next-start.ts';
import { keepEtcdctl, keepEtcdProgram, type ProgramOfPod } from '../../discovery/kept-program.ts';
import { etcdOfManifest, withProgram, type PodEtcd } from '../../discovery/pod-etcd.ts';
import { findBootCommand } from '../../discovery/start-at-boot.ts';
import { parkedPathOf } from '../../supervisor/parked-manifest.ts';
import { commonOptions } from '../common-options.ts';
import type { HostSections, LaunchForJoin, SectionOf, SupervisorKind } from '../supervisor-kind.ts';
import { kubeletStarts } from './kubelet-starts.ts';
import { Kubelet } from './kubelet.ts';
import { nameOfPod } from './pod-names.ts';
import { processesOfPods } from './pod-processes.ts';
import { watchImage } from './watch-image.ts';

interface PodHost extends HostSections {
  readonly kubelet: Kubelet;
}

/** The kubelet runs etcd as a static pod. */
export function staticPodKind(section: SectionOf<'static-pod'>, sections: HostSections): SupervisorKind {
  const host: PodHost = { ...sections, kubelet: new Kubelet(section) };
  const { manifest, controlPlane, podLogDir, kubeletUnit } = section;
  const manifests = [manifest, ...controlPlane];
  return {
    etcdName: 'etcd',
    description: `the static pod ${manifest}`,
    // Without a hold, etcd is stopped only while the kubelet is.
    startCommand: `systemctl start ${shellWord(kubeletUnit)}`,
    logCommand: `tail -n 50 ${shellWord(podLogDir)}/*_etcd-*/*/*.log`,
    etcdTarget: { manifest },
    systemctl: 'systemctl',
    controlsEtcd: true,
    startsUnasked: true,
    container: undefined,
    isChildOfAgent: false,
    stopsControlPlane: true,
    emptyStartPermitDir: undefined,
    kubelet: kubeletStarts(section, sections),
    get agentNeeds() {
      return { etcdUnit: undefined, directories: [...new Set(manifests.flatMap(directoriesOfManifest))] };
    },
    open: async (context, signal) => {
      const { openStaticPodSupervisor } = await import('./static-pod-supervisor.ts');
      const watch = (closing: AbortSignal): Promise<void> =>
        watchImage(manifest, (etcd) => keepPrograms(etcd, host, closing), context, closing);
      const options = {
        ...section,
        ...commonOptions(host),
        stopTimeoutMs: section.stopTimeoutSeconds * 1000,
        startTimeoutMs: section.startTimeoutSeconds * 1000,
        ...(context.isReadOnly === true ? {} : { whileOpen: watch }),
      };
      return await openStaticPodSupervisor(options, context, signal);
    },
    reasonNotToOpen: () => describeMove(manifests, commonOptions(host).holdFile),
    nextStart: (signal) => nextStartOf(manifest, host, signal),
    startProgram: (signal) =>
      etcdOfManifest(manifest)
        .then((etcd) => programOf(etcd, host, signal))
        .catch(unknownUnlessAborted(signal)),
    keepProgram: async (signal) => await keepEtcdProgram(podOf(await etcdOfManifest(manifest), host), signal),
    usesConfiguredData: () => Promise.resolve(false),
    launchForJoin: (signal) => launchOfPod(manifest, host, signal),
    bootUnit: async (signal) => ({
      unit: kubeletUnit,
      enableCommand: await findBootCommand(kubeletUnit, 'systemctl', signal),
    }),
    etcdUser: () => Promise.resolve('root'),
  };
}

/** The agent changes the file to which a symbolic link leads. */
function directoriesOfManifest(manifest: string): string[] {
  try {
    return [dirname(manifest), dirname(realpathSync(manifest))];
  } catch {
    return [dirname(manifest)];
  }
}

async function describeMove(manifests: readonly string[], holdFile: string): Promise<string | undefined> {
  for (const path of [holdFile, ...manifests.map(parkedPathOf)]) {
    if (await pathExists(path)) return `${path} exists, and opening the supervisor would move manifests`;
  }
  return undefined;
}

async function programOf(etcd: PodEtcd, host: PodHost, signal: AbortSignal): Promise<string> {
  return host.etcd.binary ?? (await keepEtcdProgram(podOf(etcd, host), signal)).path;
}

async function keepPrograms(etcd: PodEtcd, host: PodHost, signal: AbortSignal): Promise<void> {
  if (host.etcd.binary === undefined) await keepEtcdctl(podOf(etcd, host), signal);
}

function podOf(
  { staticPod: { manifest, image } }: PodEtcd,
  { agent: { stateDir }, etcd: { dataDir }, kubelet }: PodHost,
): ProgramOfPod {
  const listPids = async (): Promise<number[]> => {
    const name = await nameOfPod(manifest);
    return (await processesOfPods(await kubelet.uidsOf(name), name.container)).map(({ pid }) => pid);
  };
  return { stateDir, dataDir, image, listPids };
}

/** The settings can be compared also without a copy of the program. */
async function nextStartOf(manifest: string, host: PodHost, signal: AbortSignal): Promise<NextStart> {
  const etcd = await etcdOfManifest(manifest).catch((cause: unknown) => {
    throw new AgentError('SUPERVISOR_FAILED', messageOf(cause), { cause });
  });
  const program = await programOf(etcd, host, signal).catch(unknownUnlessAborted(signal));
  return { source: manifest, etcd: program === undefined ? etcd : withProgram(etcd, program) };
}

/** The pod uses the files and the network of the host, so the copy of its program can stand in for it. */
async function launchOfPod(manifest: string, host: PodHost, signal: AbortSignal): Promise<LaunchForJoin> {
  try {
    const etcd = await etcdOfManifest(manifest);
    if (etcd.unknown.length > 0) throw new Error(etcd.unknown.join('; '));
    return { launch: withProgram(etcd, await programOf(etcd, host, signal)).launch, asUser: [] };
  } catch (cause) {
    signal.throwIfAborted();
    const message = `the agent starts a new member once outside of its pod, and cannot do so: ${messageOf(cause)}`;
    throw new AgentError('JOIN_UNSUPPORTED', message, { cause });
  }
}

/** `check` and `launchForJoin` report the reason. */
function unknownUnlessAborted(signal: AbortSignal): () => undefined {
  return () => {
    signal.throwIfAborted();
    return undefined;
  };
}
