import { existsSync } from 'node:fs';
import { AgentError } from '../../../base/errors/agent-error.ts';
import type { ReleaseRecord } from '../../../formats/recovery/host-release.ts';
import type { KnownOutcome } from '../../../formats/recovery/messages.ts';
import type { OperationView } from '../../../formats/recovery/operation-view.ts';
import { commandTexts } from '../../../formats/status/next-command.ts';
import { commandsAfterRelease } from '../../../health/advice/commands/commands-after-restore.ts';

/**
 * An operation from which the operator released this host. The host takes no part in it any more,
 * whatever the other hosts do.
 */
export class ReleasedOperation {
  readonly record: ReleaseRecord;

  constructor(record: ReleaseRecord) {
    this.record = record;
  }

  get id(): string {
    return this.record.operation;
  }

  /** The error for every request to take part in the operation. */
  error(agent: string): AgentError {
    const { operation, requestedBy, releasedAt } = this.record;
    return new AgentError(
      'OPERATION_RELEASED',
      `${requestedBy} released ${agent} from operation ${operation} at ${releasedAt}`,
      { details: { operation } },
    );
  }

  outcome(): KnownOutcome {
    const { epoch, commit, acceptance } = this.record;
    return {
      known: true,
      ...(epoch === undefined ? {} : { epoch }),
      ...(commit === undefined ? {} : { commit }),
      ...(acceptance === undefined ? {} : { acceptance }),
    };
  }

  view(self: string): OperationView {
    const { operation, startedAt, releasedAt, isDone, coordinator, planHash, release } = this.record;
    // The operator can remove this data at any time.
    const left = release.left.filter(({ path }) => existsSync(path));
    const missing = existsSync(release.data.path) ? undefined : release.data.path;
    return {
      operation,
      role: 'participant',
      phase: 'released',
      startedAt,
      endedAt: releasedAt,
      ...(coordinator === undefined ? {} : { coordinator }),
      ...(planHash === undefined ? {} : { planHash }),
      ...(release.failure === undefined ? {} : { failure: release.failure }),
      hosts: [
        {
          agent: self,
          reachable: true,
          ...(left.length === 0 ? {} : { setAside: left.map(({ path }) => path) }),
        },
      ],
      gate: [],
      next: commandTexts(commandsAfterRelease(operation, { isDone, missing, left })),
    };
  }
}
