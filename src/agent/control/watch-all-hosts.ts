import { isDeepStrictEqual } from 'node:util';
import { repeat, type RepeatedJob } from '../../base/tasks/repeat.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import type { LocalOperation } from '../../recovery/restore/runner/local-operation.ts';
import type { ControlContext } from '../http/control-handlers.ts';
import type { AgentParts } from '../parts/agent-parts.ts';

const ASK_EVERY_MS = 500;
const ASK_TIMEOUT_MS = 2000;
/** The coordinator ends last, usually a moment after this host. */
const ASKS_AFTER_END = 10;

/**
 * Follows an operation on this host, and adds the state of the other hosts, which only the
 * coordinator knows. While the coordinator does not answer, their state is unknown.
 */
export async function watchAllHosts(
  parts: AgentParts,
  operation: LocalOperation,
  context: ControlContext,
  follow: (context: ControlContext) => Promise<OperationView>,
): Promise<OperationView> {
  const { clock, config } = parts;
  let told = await askCoordinator(parts, operation, context.signal);
  const withOthers = (view: OperationView): OperationView => {
    const others = told?.hosts.filter(({ agent }) => agent !== config.agent.name) ?? [];
    const hosts = view.hosts.map((host) => others.find(({ agent }) => agent === host.agent) ?? host);
    return { ...view, hosts };
  };
  const show = (): void => {
    const view = operation.view();
    if (view.endedAt === undefined) context.onProgress({ phase: view.phase, operation: withOthers(view) });
  };
  const step = async (signal: AbortSignal): Promise<number> => {
    const before = told?.hosts;
    told = await askCoordinator(parts, operation, signal);
    if (!isDeepStrictEqual(told?.hosts, before)) show();
    return ASK_EVERY_MS;
  };
  const ending = new AbortController();
  const job: RepeatedJob = {
    what: 'ask the coordinator',
    firstWaitMs: ASK_EVERY_MS,
    everyMs: ASK_EVERY_MS,
    step,
  };
  const asking = repeat(job, { clock, log: undefined }, ending.signal);
  let ended: OperationView;
  try {
    ended = await follow({ ...context, onProgress: show });
  } finally {
    ending.abort();
    await asking.ended;
  }
  for (let count = 0; count < ASKS_AFTER_END; count += 1) {
    told = await askCoordinator(parts, operation, context.signal);
    if (told === undefined || told.endedAt !== undefined) break;
    await clock.sleep(ASK_EVERY_MS, context.signal);
  }
  return withOthers(ended);
}

/** Returns the view of the coordinator. `undefined` if this host is the coordinator, or gets none. */
async function askCoordinator(
  { call, config }: AgentParts,
  { id, epoch }: LocalOperation,
  signal: AbortSignal,
): Promise<OperationView | undefined> {
  if (epoch.agent === config.agent.name) return undefined;
  const options = { timeoutMs: ASK_TIMEOUT_MS, signal };
  const view = await call(epoch.agent, 'host.operation', {}, options).then(
    ({ operation }) => operation,
    () => undefined,
  );
  return view?.operation === id && view.role === 'coordinator' ? view : undefined;
}
