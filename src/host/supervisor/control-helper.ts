import { connect } from 'node:net';
import { text } from 'node:stream/consumers';
import { AgentError, messageOf, systemCodeOf } from '../../base/errors/agent-error.ts';

/**
 * All that the agent changes in the unit of etcd, with the arguments of systemctl. Where polkit cannot allow this for
 * one unit, a helper of root does it. The agent sends it only the name of the request.
 */
export const UNIT_REQUESTS = {
  start: ['start', '--no-block'],
  stop: ['stop', '--no-block'],
  'stop-if-idle': ['stop', '--no-block', '--job-mode=fail'],
  kill: ['kill', '--signal=SIGKILL'],
  'reset-failed': ['reset-failed'],
} as const;

export type UnitRequest = keyof typeof UNIT_REQUESTS;

/** The start of the names of all helpers. The maintainer scripts of the .deb know it, too. */
export const HELPER_PREFIX = 'lifeboat-control-';
/** The helper's last line after a success. */
export const HELPER_DONE = 'done';

/** Returns the name of the helper's units without their endings. The name of a template has only one `@`. */
export function helperNameOf(etcdUnit: string): string {
  return HELPER_PREFIX + etcdUnit.replace(/\.service$/, '').replace('@', '-at-');
}

/** The socket is in a directory of root, and only the user of the agent may connect. */
export function helperSocketOf(etcdUnit: string): string {
  return `/run/${helperNameOf(etcdUnit)}.sock`;
}

/**
 * Sends one request to the helper, and waits until it has run.
 *
 * @throws {AgentError} `SUPERVISOR_FORBIDDEN` if this user may not connect; `SUPERVISOR_FAILED` with the output of
 *   systemctl. The reason of `signal`.
 */
export async function askHelper(
  socketPath: string,
  request: UnitRequest,
  { signal, timeoutMs }: { readonly signal: AbortSignal; readonly timeoutMs: number },
): Promise<void> {
  signal.throwIfAborted();
  const socket = connect(socketPath);
  const cancel = (): void => {
    socket.destroy(new Error('cancelled'));
  };
  signal.addEventListener('abort', cancel);
  socket.setTimeout(timeoutMs, () => {
    socket.destroy(new Error(`no answer within ${timeoutMs} ms`));
  });
  socket.write(`${request}\n`);
  let answer: string;
  try {
    answer = (await text(socket)).trim();
  } catch (cause) {
    signal.throwIfAborted();
    const code = systemCodeOf(cause) === 'EACCES' ? 'SUPERVISOR_FORBIDDEN' : 'SUPERVISOR_FAILED';
    throw new AgentError(code, `${request} through ${socketPath} failed: ${messageOf(cause)}`, { cause });
  } finally {
    signal.removeEventListener('abort', cancel);
    socket.destroy();
  }
  if (answer.split('\n').at(-1) === HELPER_DONE) return;
  throw new AgentError(
    'SUPERVISOR_FAILED',
    `${request} through ${socketPath} failed: ${answer || 'no answer'}`,
  );
}
