import type { PointContext } from '../../../backup/points/point-context.ts';
import { messageOf } from '../../../base/errors/agent-error.ts';
import { formatCounted } from '../../../base/text/units.ts';
import { runInThread } from '../../../base/threads/run-in-thread.ts';
import { databaseOf } from '../../../etcd/data-directory/paths.ts';
import { MAX_EXAMPLES, MAX_LEASES, revivedKeys } from '../../../formats/log/ended-leases.ts';
import type { PeerHandlers } from '../../../formats/methods/peer-methods.ts';
import type { RestorePlan } from '../../../formats/recovery/plan.ts';
import type { CallAgent } from '../../../mesh/call-agent.ts';

const TIMEOUT_MS = 10_000;
const ADVICE = 'See "Leases and locks" in docs/runbook.md.';

/** The methods with which a plan finds the locks that it would revive. */
export function leaseMethods(
  { catalog, threadProgram }: Pick<PointContext, 'catalog' | 'threadProgram'>,
  dataDir: string,
): Pick<PeerHandlers, 'host.leases' | 'snapshot.leases'> {
  return {
    'host.leases': async (_peer, _params, signal) => {
      const job = { job: 'list-leases', params: { path: databaseOf(dataDir) }, isUrgent: true };
      const ids = (await runInThread(threadProgram, job, { signal })) as string[];
      if (ids.length > MAX_LEASES) throw new Error(`the member has more than ${MAX_LEASES} leases`);
      return { ids };
    },
    'snapshot.leases': async (_peer, { id, livingIds }, signal) => {
      const path = catalog.pathOf((await catalog.get(id)).id);
      const job = {
        job: 'find-revived-keys',
        params: { path, livingIds, maxExamples: MAX_EXAMPLES },
        isUrgent: true,
      };
      return revivedKeys.parse(await runInThread(threadProgram, job, { signal }));
    },
  };
}

/** Warns of keys in the snapshot whose lease has ended since. No failure refuses the plan. */
export async function askForLeaseWarnings(
  call: CallAgent,
  { decided, measured }: RestorePlan,
  signal: AbortSignal,
): Promise<string[]> {
  const { newest, lostKeys } = measured;
  const [holder] = decided.holders;
  // The end of a lease deletes its keys, so it is among the lost writes.
  if (newest === undefined || holder === undefined || lostKeys === undefined || 'unknown' in lostKeys)
    return [];
  const options = { timeoutMs: TIMEOUT_MS, signal };
  try {
    const { ids } = await call(newest.agent, 'host.leases', {}, options);
    const { count, examples } = await call(
      holder,
      'snapshot.leases',
      { id: decided.snapshot.id, livingIds: ids },
      options,
    );
    const shown = [...examples, ...(count > examples.length ? ['…'] : [])].join(', ');
    return count === 0
      ? []
      : [
          `The restore brings back ${formatCounted(count, 'key')} whose lease has ended: ${shown}. A former owner holds such a lock again for a whole TTL. ${ADVICE}`,
        ];
  } catch (error) {
    signal.throwIfAborted();
    return [
      `It is unknown whether the restore brings back locks: ${messageOf(error).slice(0, 2048)}. ${ADVICE}`,
    ];
  }
}
