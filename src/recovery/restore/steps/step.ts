import type { AgentError } from '../../../base/errors/agent-error.ts';
import type { RepeatableStep } from '../../../base/tasks/repeatable-step.ts';

/** One step of a restore phase on this host. */
export interface Step extends RepeatableStep {
  /**
   * Every run of the phase calls `isDone` again, even if the journal says that the step is done.
   * For states that can change afterwards, such as a stopped etcd.
   */
  readonly alwaysRecheck?: boolean;
  /** The step is left out if this host has never begun to stop its etcd. */
  readonly onlyAfterStop?: boolean;
  /** The phase continues after such a failure of this step. The journal has the reason. */
  readonly mayFail?: (error: AgentError) => boolean;
}
