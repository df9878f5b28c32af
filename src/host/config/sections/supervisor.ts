import { basename, dirname, join } from 'node:path';
import * as z from 'zod';
import { absolutePath, command, HOST, seconds, url } from './fields.ts';

const common = {
  stopTimeoutSeconds: seconds()
    .default(90)
    .describe(
      'Timeout for stopping etcd, in seconds. etcd counts as stopped when no process has its files open.',
    ),
  startTimeoutSeconds: seconds()
    .default(30)
    .describe(
      'Timeout for the etcd process to start, in seconds. This does not include the time until the cluster has quorum.',
    ),
};

function serviceName(): z.ZodString {
  return z
    .string()
    .regex(
      /^[A-Za-z0-9:_.@\\-]+\.service$/,
      'must be the full name of a systemd service, including `.service`',
    );
}

const containerSettings = z.strictObject({
  engine: z.enum(['docker', 'podman']).describe('The engine of the container. It must run as root.'),
  name: z
    .string()
    .regex(/^[A-Za-z0-9][A-Za-z0-9_.-]*$/, 'must be the name of a container')
    .describe('The name of the container.'),
  socket: absolutePath()
    .exactOptional()
    .describe("The engine's API. If unset: `/run/docker.sock` or `/run/podman/podman.sock`."),
});

const ofContainer = containerSettings
  .exactOptional()
  .describe("Set it if etcd runs in a container. The agent takes etcd's program and address from it.");

const container = z
  .strictObject({
    kind: z.literal('container').describe('Docker or Podman runs etcd. The agent must run as root.'),
    ...containerSettings.shape,
    ...common,
  })
  .describe('container');

const none = z
  .strictObject({
    kind: z
      .literal('none')
      .describe(
        'The agent only makes backups. It never stops or starts etcd, and a restore of the cluster is by hand.',
      ),
    unit: serviceName()
      .exactOptional()
      .describe("The systemd unit of etcd, if it has one. The agent reads etcd's settings there."),
    manifest: manifestPath().exactOptional().describe('The manifest of etcd, if it is a static pod.'),
    container: ofContainer,
  })
  .describe('none');

const systemd = z
  .strictObject({
    kind: z
      .literal('systemd')
      .describe('systemd runs etcd. Install `systemd/etcd-hold.conf` as a drop-in for the unit.'),
    unit: serviceName().default('etcd.service').describe('The systemd unit that runs etcd.'),
    systemctl: absolutePath()
      .exactOptional()
      .describe('The systemctl program. If unset: `systemctl` on PATH.'),
    container: ofContainer,
    ...common,
  })
  .describe('systemd');

const restartBackoff = z
  .strictObject({
    firstSeconds: seconds()
      .default(1)
      .describe('Delay before the first restart after etcd exits, in seconds.'),
    longestSeconds: seconds().default(60).describe('Maximum delay between restarts, in seconds.'),
  })
  .superRefine((section, context) => {
    if (section.firstSeconds <= section.longestSeconds) return;
    context.addIssue({ code: 'custom', path: ['longestSeconds'], message: 'must be at least firstSeconds' });
  })
  .describe('Delays between restarts while etcd keeps exiting. They grow from the first to the maximum.');

const childProcess = z
  .strictObject({
    kind: z
      .literal('process')
      .describe('The agent runs etcd as a process. etcd keeps running if the agent crashes.'),
    command: command().describe('The absolute path of etcd and its flags, one list entry each.'),
    onAgentStop: z
      .enum(['stop', 'leave'])
      .default('stop')
      .describe(
        'Whether a regular stop of the agent also stops etcd (`stop`) or leaves it running (`leave`).',
      ),
    logFile: absolutePath()
      .exactOptional()
      .describe("The file for etcd's output. If unset: `etcd.log` in `agent.stateDir`."),
    restartBackoff: restartBackoff.prefault({}),
    ...common,
  })
  .describe('process');

const operatorCommands = z
  .strictObject({
    kind: z.literal('command').describe('Your own commands start and stop etcd and report its status.'),
    start: command().describe(
      'Starts etcd. While the hold file (LIFEBOAT_HOLD_FILE) exists, this command must start etcd only if LIFEBOAT_MAY_START is set.',
    ),
    stop: command().describe('Stops etcd.'),
    status: command().describe(
      'Reports the status of etcd with its exit status. 0: running. 3: stopped. Any other: failed.',
    ),
    hold: command()
      .exactOptional()
      .describe(
        'Runs after the agent creates the hold file. Use it to inform other programs that can start etcd.',
      ),
    release: command()
      .exactOptional()
      .describe(
        'Runs before the agent removes the hold file, and before the agent starts etcd during a hold.',
      ),
    timeoutSeconds: seconds().default(60).describe('Timeout for each of these commands, in seconds.'),
    ...common,
  })
  .describe('command');

/** The manifests that kubeadm writes beside that of etcd. */
const CONTROL_PLANE_MANIFESTS = [
  'kube-apiserver.yaml',
  'kube-controller-manager.yaml',
  'kube-scheduler.yaml',
];

function manifestPath(): z.ZodType<string, string> {
  return absolutePath().refine(
    (path) => !basename(path).startsWith('.'),
    'must not name a file that begins with a dot, because the kubelet ignores it',
  );
}

const staticPod = z
  .strictObject({
    kind: z
      .literal('static-pod')
      .describe('The kubelet runs etcd as a static pod, as with kubeadm. The agent must run as root.'),
    manifest: manifestPath()
      .default('/etc/kubernetes/manifests/etcd.yaml')
      .describe("The manifest of etcd, in the kubelet's directory of static pods."),
    controlPlane: z
      .array(manifestPath())
      .exactOptional()
      .describe(
        'The manifests of the static pods that stop while etcd is held. If unset: `kube-apiserver.yaml`, `kube-controller-manager.yaml` and `kube-scheduler.yaml` beside `manifest`. Absent files are skipped.',
      ),
    kubeletHealthUrl: url(String.raw`http://${HOST}:\d+/\S*[^\s/]`, 'must be http://host:port/path')
      .default('http://127.0.0.1:10248/healthz')
      .describe("The kubelet's health endpoint: its `healthzBindAddress` and `healthzPort`."),
    kubeletUnit: serviceName()
      .default('kubelet.service')
      .describe(
        'The systemd unit of the kubelet. The agent restarts it only if it ignores that a manifest was removed.',
      ),
    kubeletDir: absolutePath().default('/var/lib/kubelet').describe("The kubelet's `--root-dir`."),
    podLogDir: absolutePath()
      .default('/var/log/pods')
      .describe("The kubelet's `podLogsDir`. The agent reads there why etcd did not start."),
    ...common,
    // The kubelet can wait for an API server that hangs before it starts a pod.
    startTimeoutSeconds: seconds()
      .default(180)
      .describe(
        'Timeout for the kubelet to start the etcd process, in seconds. This does not include the time until the cluster has quorum.',
      ),
  })
  .superRefine(({ manifest, controlPlane = [] }, context) => {
    for (const [index, path] of controlPlane.entries()) {
      if (path !== manifest && controlPlane.indexOf(path) === index) continue;
      const message = 'must differ from supervisor.manifest and from the other entries';
      context.addIssue({ code: 'custom', path: ['controlPlane', index], message });
    }
  })
  .describe('static-pod');

export const supervisorSection = z
  .discriminatedUnion('kind', [systemd, childProcess, operatorCommands, staticPod, container, none])
  .describe(
    'How the agent starts and stops etcd on this host. `kind` determines which of the keys below apply.',
  );

type SupervisorSection = z.output<typeof supervisorSection>;

/** The section with all defaults. */
export type SupervisorConfig =
  | Exclude<SupervisorSection, { kind: 'process' | 'static-pod' | 'none' }>
  | (z.output<typeof none> & { watched?: SupervisorConfig })
  | (Extract<SupervisorSection, { kind: 'process' }> & { logFile: string })
  | (Extract<SupervisorSection, { kind: 'static-pod' }> & { controlPlane: string[] });

// The configuration is read before a `SupervisorKind` exists, so each kind gives two answers here.

/** Adds the default paths that depend on other keys. */
export function completeSupervisor(supervisor: SupervisorSection, stateDir: string): SupervisorConfig {
  // eslint-disable-next-line no-restricted-syntax -- the compiler checks that no kind is missing
  switch (supervisor.kind) {
    case 'process':
      return { ...supervisor, logFile: supervisor.logFile ?? join(stateDir, 'etcd.log') };
    case 'static-pod': {
      const beside = CONTROL_PLANE_MANIFESTS.map((name) => join(dirname(supervisor.manifest), name));
      return { ...supervisor, controlPlane: supervisor.controlPlane ?? beside };
    }
    case 'none': {
      const watched = watchedBy(supervisor);
      return { ...supervisor, ...(watched && { watched: completeSupervisor(watched, stateDir) }) };
    }
    case 'systemd':
    case 'command':
    case 'container':
      return supervisor;
  }
}

/** Returns the section that would control this etcd, if the operator has named what runs it. */
function watchedBy({
  unit,
  manifest,
  container: inside,
}: z.output<typeof none>): SupervisorSection | undefined {
  if (unit !== undefined)
    return systemd.parse({ kind: 'systemd', unit, ...(inside && { container: inside }) });
  if (inside !== undefined) return container.parse({ kind: 'container', ...inside });
  return manifest === undefined ? undefined : staticPod.parse({ kind: 'static-pod', manifest });
}

/** Returns the command line of etcd, if the section contains it. Its flags must match the section `etcd`. */
export function etcdCommandIn(supervisor: SupervisorSection): readonly string[] | undefined {
  // eslint-disable-next-line no-restricted-syntax -- the compiler checks that no kind is missing
  switch (supervisor.kind) {
    case 'process':
      return supervisor.command;
    case 'systemd':
    case 'command':
    case 'static-pod':
    case 'container':
    case 'none':
      return undefined;
  }
}
