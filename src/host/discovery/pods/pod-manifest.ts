import { basename, join, relative, resolve } from 'node:path/posix';
import { mountAbove } from '../../procfs/mount-table.ts';
import type { EtcdLaunch } from '../launch/launch.ts';

/** What the agent needs from the manifest of a static pod. */
export interface PodManifest {
  readonly name: string;
  readonly namespace: string;
  readonly hostNetwork: boolean;
  readonly containers: readonly PodContainer[];
}

export interface PodContainer {
  readonly name: string;
  readonly image: string;
  /** `command`, then `args`, with `$(NAME)` replaced. Without `command`, the name of the image stands for the program. */
  readonly argv: readonly string[];
  readonly environment: Readonly<Record<string, string>>;
  /** The variables whose values only the kubelet knows. */
  readonly unreadVariables: readonly string[];
  readonly workingDirectory: string;
  /** `runAsUser` and `runAsGroup` of the container, or else of its pod. Missing for root. */
  readonly user?: { readonly uid: number; readonly gid: number };
  /** `hostPath` includes the subPath. It is `undefined` for other kinds of volumes. */
  readonly mounts: readonly { readonly mountPoint: string; readonly hostPath: string | undefined }[];
}

type Fields = Readonly<Record<string, unknown>>;

/** Reads a parsed manifest. Returns `undefined` if it does not describe a pod. */
export function podOf(content: unknown): PodManifest | undefined {
  const { kind, metadata, spec } = fieldsOf(content);
  if (kind !== 'Pod') return undefined;
  const { name, namespace } = fieldsOf(metadata);
  const { containers, volumes, hostNetwork, securityContext } = fieldsOf(spec);
  return {
    name: textOf(name) ?? '',
    namespace: textOf(namespace) ?? 'default',
    hostNetwork: hostNetwork === true,
    containers: listOf(containers)
      .map(fieldsOf)
      .map((one) => ({
        ...containerOf(one, listOf(volumes).map(fieldsOf)),
        ...userOf({ ...fieldsOf(securityContext), ...fieldsOf(one['securityContext']) }),
      })),
  };
}

/** Returns the container that runs a member of etcd. Gateways, proxies and etcd's tools do not count. */
export function etcdContainerOf({ containers }: PodManifest): PodContainer | undefined {
  return containers.find(({ argv }) => {
    const [program = '', first = ''] = argv;
    if (basename(program) === 'etcd') return !['gateway', 'grpc-proxy'].includes(first);
    return argv.includes('-c') && /(?:^|[\s/;&])etcd(?:\s+(?:\\\s+)?-|\s*$)/.test(argv.at(-1) ?? '');
  });
}

/** Returns where a path of the container is on the host, or `undefined` if no hostPath volume has it. */
export function hostPathOf({ mounts, workingDirectory }: PodContainer, path: string): string | undefined {
  const absolute = resolve(workingDirectory, path);
  const mount = mountAbove(mounts, absolute);
  if (mount?.hostPath === undefined) return undefined;
  return resolve(mount.hostPath, relative(mount.mountPoint, absolute));
}

/** Returns the command of a container, with the paths of the container. */
export function launchOfContainer(container: PodContainer): EtcdLaunch {
  const { argv, environment, workingDirectory, unreadVariables } = container;
  const isComplete = !unreadVariables.some((name) => name.startsWith('ETCD_'));
  return { argv, environment, workingDirectory, ...(isComplete ? {} : { hasUnreadVariables: true }) };
}

function containerOf(fields: Fields, volumes: readonly Fields[]): PodContainer {
  const { environment, unreadVariables } = variablesOf(listOf(fields['env']).map(fieldsOf));
  const image = textOf(fields['image']) ?? '';
  const words = (key: string): string[] =>
    listOf(fields[key]).map((word) => expand(textOf(word) ?? '', environment));
  const [command, args] = [words('command'), words('args')];
  const hasProgram = command.length > 0 || args[0]?.startsWith('-') === false;
  return {
    name: textOf(fields['name']) ?? '',
    image,
    argv: [...(hasProgram ? command : [basename(image).replace(/[:@].*/, '')]), ...args],
    environment,
    unreadVariables,
    workingDirectory: textOf(fields['workingDir']) ?? '/',
    mounts: listOf(fields['volumeMounts']).map((mount) => mountOf(fieldsOf(mount), volumes, environment)),
  };
}

function userOf({ runAsUser, runAsGroup }: Fields): Pick<PodContainer, 'user'> {
  const [uid, gid] = [Number(textOf(runAsUser)), Number(textOf(runAsGroup) ?? 0)];
  return uid > 0 ? { user: { uid, gid } } : {};
}

/** A value can name the variables before it. A static pod cannot refer to ConfigMaps or Secrets, so `envFrom` is not read. */
function variablesOf(entries: readonly Fields[]): Pick<PodContainer, 'environment' | 'unreadVariables'> {
  const environment: Record<string, string> = {};
  const unreadVariables: string[] = [];
  for (const { name, value, valueFrom } of entries) {
    const key = textOf(name) ?? '';
    const text = expand(textOf(value) ?? '', environment);
    if (valueFrom !== undefined || refersTo(text, unreadVariables)) unreadVariables.push(key);
    else environment[key] = text;
  }
  return { environment, unreadVariables };
}

/** Reports whether a text still has `$(NAME)` for one of the names. */
export function refersTo(text: string, names: readonly string[]): boolean {
  return names.some((name) => text.includes(`$(${name})`));
}

/** As the kubelet does it: `$$` is a dollar sign, and an unknown name stays as it is written. */
function expand(text: string, variables: Readonly<Record<string, string>>): string {
  return text.replaceAll(/\$\$|\$\(([^)]*)\)/g, (all, name: string | undefined) => {
    if (name === undefined) return '$';
    return Object.hasOwn(variables, name) ? (variables[name] ?? '') : all;
  });
}

function mountOf(
  { name, mountPath, subPath, subPathExpr }: Fields,
  volumes: readonly Fields[],
  environment: PodContainer['environment'],
): PodContainer['mounts'][number] {
  const root = textOf(fieldsOf(volumes.find((volume) => volume['name'] === name)?.['hostPath'])['path']);
  const below = textOf(subPath) ?? expand(textOf(subPathExpr) ?? '', environment);
  const isKnown = root !== undefined && !below.includes('$(');
  return {
    mountPoint: resolve('/', textOf(mountPath) ?? ''),
    hostPath: isKnown ? join(root, below) : undefined,
  };
}

function fieldsOf(value: unknown): Fields {
  return typeof value === 'object' && value !== null ? (value as Fields) : {};
}

function listOf(value: unknown): readonly unknown[] {
  return Array.isArray(value) ? value : [];
}

function textOf(value: unknown): string | undefined {
  const isPlain = typeof value === 'string' || typeof value === 'number' || typeof value === 'boolean';
  return isPlain && value !== '' ? String(value) : undefined;
}
