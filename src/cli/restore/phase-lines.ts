import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { LastingStates } from './lasting-states.ts';

/** The final phases need no text, because the result is printed after them. */
const PHASE_TEXTS: Readonly<Partial<Record<OperationView['phase'], string>>> = {
  'taking-over': 'asking the hosts what they have decided',
  preparing: 'each host prepares its data; no etcd is stopped yet',
  prepared: 'checking the plan once more',
  stopping: 'stopping etcd on all hosts',
  stopped: 'checking that etcd stays stopped',
  committing: 'replacing the data, and starting etcd',
  verifying: 'checking the cluster',
  accepted: 'the cluster serves; cleaning up',
  aborting: 'each host returns to its earlier state',
  'rolling-back': 'returning to the data from before',
};

/** Between two lines about the same thing, such as a growing number of bytes. */
const REPEAT_MS = 30_000;

/**
 * Decides what a reader without a terminal gets: each phase, each failure, and what takes long.
 * Writes nothing.
 */
export class PhaseLines {
  readonly #lasting = new LastingStates();
  readonly #failures = new Set<string>();
  #printed = new Map<string, { readonly text: string; readonly atMs: number }>();
  #unreachable: readonly string[] = [];
  #phase: OperationView['phase'] | undefined;

  /**
   * Returns the new lines, without the time. Call this with each view, and again while it does not
   * change.
   */
  next(view: OperationView, nowMs: number): string[] {
    const lines = [...this.#returnedHosts(view), ...this.#newFailures(view), ...this.#newPhase(view)];
    return view.endedAt === undefined ? [...lines, ...this.#waiting(view, nowMs)] : lines;
  }

  #newPhase({ phase, role, hosts, coordinator = 'the coordinator' }: OperationView): string[] {
    if (phase === this.#phase) return [];
    const lacksOthers = this.#phase === undefined && hosts.some((host) => host.phase === undefined);
    this.#phase = phase;
    if (role === 'participant')
      return [`${phase} on this host${lacksOthers ? `; only ${coordinator} shows all hosts` : ''}`];
    const text = PHASE_TEXTS[phase];
    return [text === undefined ? phase : `${phase}: ${text}`];
  }

  /** A failure is printed at once, because waiting does not end it. */
  #newFailures({ hosts }: OperationView): string[] {
    const lines = hosts
      .flatMap(({ agent, failure }) => (failure ? [`${agent}: ${failure.code}: ${failure.message}`] : []))
      .filter((line) => !this.#failures.has(line));
    for (const line of lines) this.#failures.add(line);
    return lines;
  }

  #returnedHosts({ hosts }: OperationView): string[] {
    return hosts
      .filter(({ agent, reachable }) => reachable && this.#unreachable.includes(agent))
      .map(({ agent }) => `${agent}: the agent is reachable again`);
  }

  #waiting(view: OperationView, nowMs: number): string[] {
    const lasting = this.#lasting.update(view, nowMs);
    const due = lasting.filter(({ key, text }) => {
      const last = this.#printed.get(key);
      return last === undefined || (last.text !== text && nowMs - last.atMs >= REPEAT_MS);
    });
    this.#printed = new Map([...this.#printed].filter(([key]) => lasting.some((each) => each.key === key)));
    for (const { key, text } of due) this.#printed.set(key, { text, atMs: nowMs });
    this.#unreachable = lasting.flatMap(({ unreachableAgent }) => unreachableAgent ?? []);
    return [...new Set(due.map(({ text }) => text))];
  }
}
