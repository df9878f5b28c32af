import { randomUUID } from 'node:crypto';
import { existsSync } from 'node:fs';
import { mkdir, readdir, rm, rmdir, writeFile } from 'node:fs/promises';
import { basename, join } from 'node:path';
import { execa } from 'execa';
import { expect, vi } from 'vitest';
import { stringify } from 'yaml';
import { systemClock } from '../../../src/base/time/clock.ts';
import { etcdOfManifest } from '../../../src/host/discovery/pods/pod-etcd.ts';
import { processesUsing } from '../../../src/host/procfs/open-files.ts';
import { openStaticPodSupervisor } from '../../../src/host/supervisor-kinds/static-pod/static-pod-supervisor.ts';
import { parkedPathOf } from '../../../src/host/supervisor/parked-manifest.ts';
import { silentLog } from '../silent-log.ts';
import { temporaryDirectory } from '../temporary-directory.ts';
import {
  etcdCommand,
  killAll,
  NEVER,
  type FixtureOptions,
  type SupervisorFixture,
} from './supervisor-fixtures.ts';

const MANIFESTS = '/etc/kubernetes/manifests';

export interface StaticPodFixture extends SupervisorFixture {
  readonly manifest: string;
  /** The manifests of the control plane. They are absent until a test writes them. */
  readonly controlPlane: readonly [string, string];
  /** Writes the manifest of another etcd. Returns a function that lists its processes. */
  writePod(manifest: string): Promise<() => Promise<number[]>>;
}

/** An etcd with data in a pod of its own, beside the pods of kubeadm. Only for a host of the Kubernetes lab. */
export async function openStaticPodFixture(options: FixtureOptions = {}): Promise<StaticPodFixture> {
  const { image } = (await etcdOfManifest(join(MANIFESTS, 'etcd.yaml'))).staticPod;
  const scratch = await temporaryDirectory();
  const id = `test-${randomUUID().slice(0, 8)}`;
  const manifestOf = (name: string): string => join(MANIFESTS, `${id}-${name}.yaml`);
  const [manifest, dataDir, holdFile] = [
    manifestOf('store'),
    join(scratch.path, 'etcd'),
    join(scratch.path, 'hold'),
  ];
  const controlPlane = [manifestOf('first'), manifestOf('second')] as const;
  const command = await etcdCommand(dataDir);
  await foundCluster(command, dataDir);
  const text = podText(basename(manifest, '.yaml'), image, dataDir, [...command, ...(options.flags ?? [])]);
  const settings = {
    manifest,
    controlPlane,
    dataDir,
    holdFile,
    settleMs: options.settleMs ?? 200,
    kubeletHealthUrl: 'http://127.0.0.1:10248/healthz',
    kubeletUnit: 'kubelet.service',
    kubeletDir: '/var/lib/kubelet',
    podLogDir: '/var/log/pods',
    stopTimeoutMs: 10_000,
    startTimeoutMs: 60_000,
  };
  let isFirst = true;
  return {
    manifest,
    controlPlane,
    dataDir,
    holdFile,
    open: async () => {
      const supervisor = await openStaticPodSupervisor(
        settings,
        { clock: systemClock, log: silentLog },
        NEVER,
      );
      // As after `stop`. An earlier manifest would have started etcd.
      if (isFirst) await writeFile(parkedPathOf(manifest), text);
      isFirst = false;
      return supervisor;
    },
    // kubeadm writes a manifest in this way. The kubelet would need some time, so the write itself must fail.
    startByOthers: () => expect(writeFile(manifest, text)).rejects.toMatchObject({ code: 'EISDIR' }),
    leaveStartHalfDone: () => rmdir(manifest),
    etcdPids: () => pidsUsing(dataDir),
    writePod: async (path) => {
      const directory = join(scratch.path, randomUUID());
      await mkdir(directory);
      await writeFile(path, podText(basename(path, '.yaml'), image, directory, await etcdCommand(directory)));
      return () => pidsUsing(directory);
    },
    [Symbol.asyncDispose]: async () => {
      for (const name of (await readdir(MANIFESTS)).filter((one) => one.includes(id)))
        await rm(join(MANIFESTS, name), { recursive: true });
      await killAll([scratch.path]);
      await scratch[Symbol.asyncDispose]();
    },
  };
}

/** The agent never lets the etcd in a pod found a cluster. */
async function foundCluster([program = '', ...flags]: readonly string[], dataDir: string): Promise<void> {
  const etcd = execa(program, flags, { reject: false, stdio: 'ignore' });
  try {
    const url = flags[flags.indexOf('--listen-client-urls') + 1] ?? '';
    const isHealthy = (): Promise<boolean> =>
      fetch(`${url}/health`).then(
        ({ ok }) => ok,
        () => false,
      );
    await vi.waitUntil(isHealthy, { timeout: 60_000 });
  } finally {
    etcd.kill();
    await etcd;
  }
  expect(existsSync(join(dataDir, 'member', 'wal'))).toBe(true);
}

function podText(name: string, image: string, dataDir: string, [, ...flags]: readonly string[]): string {
  const volumeMounts = [{ name: 'data', mountPath: dataDir }];
  return stringify({
    apiVersion: 'v1',
    kind: 'Pod',
    metadata: { name },
    spec: {
      hostNetwork: true,
      containers: [
        { name: 'member', image, imagePullPolicy: 'Never', command: ['etcd', ...flags], volumeMounts },
      ],
      volumes: [{ name: 'data', hostPath: { path: dataDir } }],
    },
  });
}

async function pidsUsing(directory: string): Promise<number[]> {
  return (await processesUsing([directory])).map(({ pid }) => pid);
}
