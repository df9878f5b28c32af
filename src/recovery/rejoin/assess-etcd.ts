import { errorLines } from '../../host/supervisor/error-lines.ts';
import { hasProcess, type EtcdState } from '../../host/supervisor/supervisor.ts';

/** Whether etcd runs on this host, with the evidence as a sentence. */
export type EtcdRun =
  | { readonly runs: 'yes' | 'unknown'; readonly evidence: string }
  /** `stopped`: on request, so its data may be good. `failed`: etcd exits by itself. */
  | { readonly runs: 'no'; readonly cause: 'stopped' | 'failed'; readonly evidence: string };

/** One look at the etcd of this host. */
export interface EtcdSample {
  readonly state: EtcdState;
  /** What etcd returned at its endpoint, also if it refused the call. */
  readonly response?: string;
  /** Why etcd did not respond. */
  readonly silence?: string;
  /** The processes that write to the data directory. */
  readonly writers?: string;
}

/** One exit can have a cause that is over, such as a full memory. The next start then succeeds. */
const ENOUGH_EXITS = 2;

/** Counts the exits that are visible between two samples: the process has gone or is another one. */
export function countExits(
  before: { readonly pid?: number; readonly exits: number },
  { state: { pid } }: EtcdSample,
): { readonly pid?: number; readonly exits: number } {
  const exits = before.pid !== undefined && before.pid !== pid ? before.exits + 1 : before.exits;
  return pid === undefined ? { exits } : { pid, exits };
}

/**
 * Decides from the newest sample whether etcd runs. Returns `undefined` if more samples are needed.
 * After the last sample, an unclear state is unknown, never "no". Pure.
 *
 * @param exits - The exits that were seen between the samples.
 */
export function assessEtcd(sample: EtcdSample, exits: number, isLast: boolean): EtcdRun | undefined {
  const { state, response, writers } = sample;
  const isFailing = Math.max(exits, state.quickExits ?? 0) >= ENOUGH_EXITS;
  if (response !== undefined) {
    // An etcd that has just failed can respond for a moment, and fail again.
    return isLast || !isFailing ? { runs: 'yes', evidence: response } : undefined;
  }
  const found = hasProcess(state) || writers !== undefined ? undefined : whyDown(state, isFailing);
  return found ?? (isLast ? { runs: 'unknown', evidence: unclearText(sample) } : undefined);
}

/** Returns `undefined` if the supervisor may start etcd again with success. */
function whyDown(state: EtcdState, isFailing: boolean): EtcdRun | undefined {
  if (state.state === 'stopped') return { runs: 'no', cause: 'stopped', evidence: 'etcd is stopped' };
  if (state.state !== 'failed' && !isFailing) return undefined;
  return { runs: 'no', cause: 'failed', evidence: failureText(state) };
}

/** The time and the level of a log line from etcd 3.4. */
const LOG_PREFIX = /^[\d-]+ [\d:.]+ [A-Z] \| /;

function failureText({ detail = '' }: EtcdState): string {
  const [exit = '', ...log] = detail.split('\n');
  if (log.length === 0) return `etcd has failed: ${exit}`;
  const [reason = ''] = errorLines(log.join('\n')).split('\n');
  return `etcd has failed: ${exit}, ${reason.replace(LOG_PREFIX, '')}`;
}

function unclearText({ state, silence = 'no response', writers }: EtcdSample): string {
  if (hasProcess(state)) {
    const which = state.pid === undefined ? '' : ` (process ${state.pid})`;
    return `etcd is running on this host${which}, but does not respond: ${silence}`;
  }
  if (writers !== undefined) return `the data directory is in use: ${writers}`;
  return 'etcd has exited, and its supervisor will start it again';
}
