import type { WantedPoint } from '../../../formats/log/point.ts';
import type { HostFacts } from '../../../formats/recovery/host-facts.ts';
import type { PlanRequest } from '../../../formats/recovery/plan-request.ts';
import type { SilentHost } from '../../../health/assessment/members/evidence.ts';

/**
 * What the operator asked for, after a file or a member's database has become a snapshot of some
 * agent.
 */
export interface PlanInput extends Readonly<Omit<PlanRequest, 'source' | 'without'>> {
  readonly snapshot: { readonly id: string } | 'latest';
  /** `--at` or `--revision`, for the commands that are recommended. */
  readonly point?: WantedPoint | undefined;
  /** The highest revision in the off-site store. Clients have seen it, even if no host knows it. */
  readonly offsiteRevision?: number;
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
