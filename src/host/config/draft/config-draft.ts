import type { ContainerSettings } from '../sections/config-schema.ts';

/**
 * The content of a new configuration file: detected values, and keys that the operator must
 * complete.
 */
export interface ConfigDraft {
  readonly agent: { readonly name: string; readonly stateDir?: string; readonly controlSocket?: string };
  readonly etcd: {
    readonly memberName: string;
    readonly peerUrls: readonly string[];
    readonly dataDir: string | undefined;
    readonly walDir?: string;
    readonly endpoint: string | undefined;
    readonly binary?: string;
    readonly owner?: string;
    readonly tls?: DraftTls;
  };
  readonly supervisor: DraftSupervisor;
  readonly mesh: {
    readonly listen: string;
    readonly peers: readonly { readonly name: string; readonly url: string }[];
    /** Omitted if there are no peers, or if all peers are on this host. */
    readonly tls?: { readonly caFile: string; readonly certFile: string; readonly keyFile: string };
  };
  readonly cron: string;
  readonly keep: DraftKeep;
  /** The files that are stored with each snapshot. */
  readonly include?: readonly string[];
  readonly testRestore: DraftTestRestore;
  /** The keys that the operator must complete or check. */
  readonly open: readonly OpenKey[];
}

/** A key without a value, or with a placeholder. */
export interface OpenKey {
  /** The path of the key, for example `etcd.tls.caFile`. */
  readonly key: string;
  /** One sentence that states what the operator must do. */
  readonly why: string;
}

export interface DraftKeep {
  /** The rules of `snapshots.keep`. Omitted if the default applies. */
  readonly rules?: Readonly<Record<string, number>>;
  /** The lines of a comment. */
  readonly why: readonly string[];
}

export interface DraftTestRestore {
  readonly cron: string;
  /** Why this host cannot run a test restore. The schedule is then only a comment. */
  readonly obstacle?: string;
}

interface DraftTls {
  readonly caFile?: string;
  readonly certFile?: string;
  readonly keyFile?: string;
  readonly serverName?: string;
}

type DraftSupervisor =
  | {
      readonly kind: 'systemd';
      readonly unit: string;
      readonly systemctl?: string | undefined;
      readonly container?: ContainerSettings | undefined;
    }
  | { readonly kind: 'container'; readonly container: ContainerSettings }
  | {
      readonly kind: 'none';
      readonly unit: string | undefined;
      readonly manifest: string | undefined;
      readonly container: ContainerSettings | undefined;
    }
  | { readonly kind: 'process'; readonly command: readonly string[] }
  /** `kubelet` has the keys that differ from their defaults. */
  | {
      readonly kind: 'static-pod';
      readonly manifest: string;
      readonly kubelet: Readonly<Record<string, string>>;
    }
  /** It is unknown how etcd is started. The operator must choose. */
  | { readonly kind: 'open'; readonly command: readonly string[] };
