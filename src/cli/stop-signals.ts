import type { Surroundings, Session } from './session.ts';

/** The stop signals and their exit statuses: 128 + signal number. */
export const SIGNAL_EXIT_STATUS = { SIGINT: 130, SIGTERM: 143, SIGHUP: 129 } as const;
type StopSignal = keyof typeof SIGNAL_EXIT_STATUS;

/** Handles stop signals until it is disposed. */
interface Interruption extends Disposable {
  /** Aborted by the first signal. */
  readonly signal: AbortSignal;
  /** The first signal, if any. */
  readonly received: StopSignal | undefined;
}

/** @param onAgain - Called for every signal after the first. */
export function interruptedBy(
  names: readonly StopSignal[],
  signals: Surroundings['signals'],
  onAgain: () => void = () => undefined,
): Interruption {
  const first = new AbortController();
  let received: StopSignal | undefined;
  const listeners = names.map((name) => ({
    name,
    listen: () => {
      if (received !== undefined) onAgain();
      received ??= name;
      first.abort();
    },
  }));
  for (const { name, listen } of listeners) signals.on(name, listen);
  return {
    signal: first.signal,
    get received() {
      return received;
    },
    [Symbol.dispose]: () => {
      for (const { name, listen } of listeners) signals.off(name, listen);
    },
  };
}

export async function withStop(
  session: Session,
  work: (signal: AbortSignal) => Promise<number>,
): Promise<number> {
  const { signals, endNow } = session.surroundings;
  using stop = interruptedBy(['SIGTERM', 'SIGINT'], signals, () => {
    endNow(1);
  });
  return await work(stop.signal);
}
