import { asAgentError, messageOf } from '../../base/errors/agent-error.ts';
import { isUnanswered } from '../../base/time/within-time.ts';
import type { EtcdClient } from '../../etcd/client/client.ts';
import type { Config } from '../../host/config/sections/config-schema.ts';
import { configuredKind } from '../../host/supervisor-kinds/configured-kind.ts';
import { skipped, unanswered, type Check, type CheckId } from './checks/check.ts';
import { checkV2Keys } from './checks/database.ts';
import { checkSharing } from './checks/snapshots.ts';
import { checkBoot } from './checks/supervisor.ts';
import type { CheckGroup } from './context.ts';
import { earlyPodSteps } from './pod-checks.ts';

interface EarlyCheckHost {
  readonly config: Pick<Config, 'agent' | 'etcd' | 'supervisor' | 'snapshots'>;
  readonly etcd: Pick<EtcdClient, 'holdsV2Keys'>;
  /** The other agents that use the snapshot directory. Absent without a running agent. */
  readonly otherSnapshotUsers?: () => Promise<readonly string[]>;
}

/**
 * Checks for problems that nobody notices before the next boot or restore. `lifeboat doctor` shows all
 * results. `lifeboat status` shows the problems, so these checks must be fast and write nothing.
 */
export function earlySteps({ config, etcd, otherSnapshotUsers }: EarlyCheckHost): CheckGroup[] {
  return [
    stepWithEtcd('etcd.v2keys', async (signal) => checkV2Keys(await etcd.holdsV2Keys(signal), config.etcd)),
    { ids: ['supervisor.boot'], run: async (signal) => [await bootCheck(config, signal)] },
    ...earlyPodSteps(config),
    {
      ids: ['snapshots.shared'],
      run: async () => [
        otherSnapshotUsers === undefined
          ? skipped('snapshots.shared', 'the agent is not running')
          : checkSharing(config.snapshots.directory, await otherSnapshotUsers()),
      ],
    },
  ];
}

/**
 * Runs the steps, and returns the problems and the timeouts. Ignores other errors, which
 * `lifeboat doctor` reports.
 */
export async function findEarlyProblems(steps: readonly CheckGroup[], signal: AbortSignal): Promise<Check[]> {
  const results = await Promise.all(
    steps.map((step) =>
      step
        .run(signal)
        .catch((error: unknown) =>
          isUnanswered(error) ? step.ids.map((id) => unanswered(id, messageOf(error))) : [],
        ),
    ),
  );
  return results.flat().filter(({ status }) => status === 'warn' || status === 'fail');
}

/** `etcd.member` reports an etcd that does not respond. */
function stepWithEtcd(id: CheckId, check: (signal: AbortSignal) => Promise<Check>): CheckGroup {
  return {
    ids: [id],
    run: async (signal) => {
      try {
        return [await check(signal)];
      } catch (error) {
        signal.throwIfAborted();
        const { code, message } = asAgentError(error);
        return [skipped(id, code === 'ETCD_REFUSED' ? message : 'etcd does not respond')];
      }
    },
  };
}

async function bootCheck(config: EarlyCheckHost['config'], signal: AbortSignal): Promise<Check> {
  const boot = await configuredKind(config).bootUnit(signal);
  if (boot === undefined) return skipped('supervisor.boot', 'etcd does not run as a systemd unit');
  return checkBoot(boot.unit, boot.enableCommand);
}
