import type { EtcdSettings } from './etcd-settings.ts';
import type { EtcdLaunch } from './launch.ts';

/** An etcd of this host and its settings. */
export interface FoundEtcd {
  /** `undefined` when etcd is stopped and only its unit was read. */
  readonly pid: number | undefined;
  /** The systemd system unit that runs etcd. */
  readonly unit: string | undefined;
  /** Set if the kubelet runs etcd from this manifest. */
  readonly staticPod?: { readonly manifest: string; readonly image: string };
  /** Set if Docker or Podman runs etcd. `listenClientUrls` are then those at which the host reaches it. */
  readonly container?: {
    readonly engine: 'docker' | 'podman';
    readonly name: string;
    readonly address: string | undefined;
    /** The end of a sentence about the container. */
    readonly whyNoRestore: string | undefined;
  };
  readonly program: string | undefined;
  /** `user:group`, by their names. In a container, by their numbers. */
  readonly owner: string | undefined;
  /**
   * Its ports, and its paths outside of volumes, are those of a container. False for a static pod
   * whose files and network are those of the host.
   */
  readonly contained: boolean;
  /** It runs in a pod that the API server manages. */
  readonly isOrdinaryPod?: boolean;
  readonly launch: EtcdLaunch;
  readonly configFile: string | undefined;
  readonly settings: EtcdSettings;
  /** What was found, one sentence each. */
  readonly found: readonly string[];
  /** What is unknown and why, one sentence each. */
  readonly unknown: readonly string[];
}
