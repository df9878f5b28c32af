import type { HostFacts } from '../../../formats/host-facts.ts';
import type { WantedPoint } from '../../../formats/point.ts';
import type { SilentHost } from '../../../health/assessment/evidence.ts';

/**
 * What the operator asked for, after a file or a member's database has become a snapshot of some
 * agent.
 */
export interface PlanInput {
  readonly snapshot: { readonly id: string } | 'latest';
  /** `--at` or `--revision`, for the commands that are recommended. */
  readonly point?: WantedPoint | undefined;
  readonly skipHashCheck: boolean;
  readonly reason?: string;
  readonly discardCurrent: boolean;
  readonly allowForeign: boolean;
  readonly allowNewerSnapshot?: boolean;
  readonly allowUntestedEtcd?: boolean;
  readonly disarmAlarms: boolean;
  /** By how much to raise the revision, or `false` for not at all. */
  readonly bumpRevision?: number | false;
  /** The highest revision of an off-site copy. Clients have seen it, even if no host knows it. */
  readonly offsiteRevision?: number;
  /** `false` skips the test restore before the old data is stopped. */
  readonly testRestore?: boolean;
  readonly without: readonly string[];
}

/** What is drawn or read outside, so that the decision itself is pure. */
export interface PlanCircumstances {
  readonly coordinator: string;
  readonly operation: string;
  readonly clusterToken: string;
  readonly nowMs: number;
  /** Every agent of the configuration, this one included. */
  readonly agents: readonly string[];
  readonly facts: readonly HostFacts[];
  /** Agents that could not be asked, and why. */
  readonly silent: readonly SilentHost[];
  /** URLs of members without an agent here that accept connections. */
  readonly openUrls: readonly string[];
}
