import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { realpathSync } from 'node:fs';
import { AgentError, messageOf } from '../../../base/errors/agent-error.ts';
import { pathExists } from '../../../base/files/directories.ts';
import { whileLocked } from '../../../base/files/directory-lock.ts';
import { repeat } from '../../../base/tasks/repeat.ts';
import { shellWord } from '../../../base/text/shell-word.ts';
import { walDirOf } from '../../../etcd/data-directory/paths.ts';
import { hasLog } from '../../../etcd/wal/records/wal-entries.ts';
import type { NextStart } from '../../discovery/mismatches/check-next-start.ts';
import { withConfiguredPaths } from '../../discovery/mismatches/same-paths.ts';
import { keepEtcdctl, keepEtcdProgram, type ProgramOfPod } from '../../discovery/pods/kept-program.ts';
import { etcdOfManifest, withProgram, type PodEtcd } from '../../discovery/pods/pod-etcd.ts';
import { readStaticPod } from '../../discovery/pods/static-pods.ts';
import { findBootCommand } from '../../discovery/systemd/start-at-boot.ts';
import { HoldFile } from '../../supervisor/hold-file.ts';
import { ManifestFile, parkedPathOf } from '../../supervisor/parked-manifest.ts';
import type { SupervisorContext } from '../../supervisor/supervisor.ts';
import { commonOptions } from '../common-options.ts';
import type {
  HostSections,
  KubeletStarts,
  LaunchForJoin,
  SectionOf,
  SupervisorKind,
} from '../supervisor-kind.ts';
import { Kubelet } from './kubelet.ts';
import { nameOfPod } from './pod-names.ts';
import { processesOfPods } from './pod-processes.ts';
import { SupervisedPod } from './supervised-pod.ts';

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

const LOOK_MS = 60_000;

/**
 * Calls `keepProgram` now and after each change of the image, until `signal` aborts: the copy of etcd must
 * exist before etcd fails. Repeats a call that failed. Never rejects.
 */
async function watchImage(
  manifest: string,
  keepProgram: (etcd: PodEtcd) => Promise<unknown>,
  { clock, log }: SupervisorContext,
  signal: AbortSignal,
): Promise<void> {
  let keptImage: string | undefined;
  const step = async (): Promise<void> => {
    const etcd = await etcdOfManifest(manifest);
    if (etcd.staticPod.image !== keptImage) await keepProgram(etcd);
    keptImage = etcd.staticPod.image;
  };
  await repeat({ what: 'keep a copy of etcd and etcdctl', everyMs: LOOK_MS, step }, { clock, log }, signal)
    .ended;
}

function kubeletStarts(section: SectionOf<'static-pod'>, host: HostSections): KubeletStarts {
  const { manifest, controlPlane, kubeletUnit: unit } = section;
  return {
    unit,
    // A file that cannot be read exists.
    hasManifest: () =>
      readStaticPod(manifest).then(
        (pod) => pod !== undefined,
        () => true,
      ),
    isDown: async (signal) => (await new Kubelet(section).findProblem(signal)) !== undefined,
    usesOtherData: () => usesOtherData(manifest, host).catch(() => false),
    fenceBeforeStart: async (fence, context) => {
      const etcd = new SupervisedPod({ manifest, graceMs: 0 }, new Kubelet(section), context);
      const holdFile = new HoldFile(commonOptions(host).holdFile);
      // The agent can have the lock while it restarts the kubelet. It has parked the manifest then.
      if (!(await etcd.file.isInPlace())) return await etcd.file.isMoved();
      // An etcd whose files were removed can still serve the last copy of the data.
      if ((await etcd.processes()).length > 0) return false;
      await mkdir(dirname(holdFile.path), { recursive: true, mode: 0o700 });
      await whileLocked(dirname(holdFile.path), async () => {
        if ((await holdFile.owner()) === undefined) await holdFile.fence(fence);
        for (const path of [...controlPlane, manifest]) await new ManifestFile(path, context.log).block();
      });
      return true;
    },
  };
}

async function usesOtherData(manifest: string, { etcd }: HostSections): Promise<boolean> {
  const { dataDir, walDir } = await withConfiguredPaths(etcd, (await etcdOfManifest(manifest)).settings);
  return dataDir !== undefined && dataDir !== etcd.dataDir && (await hasLog(walDirOf({ dataDir, walDir })));
}
