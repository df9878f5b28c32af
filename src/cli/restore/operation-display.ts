import type { Clock } from '../../base/time/clock.ts';
import type { OperationView } from '../../formats/recovery/operation-view.ts';
import { paintFor } from '../terminal/colour.ts';
import { LiveBlock } from '../terminal/live-block.ts';
import { inPlainWords, printableLines } from '../terminal/printable.ts';
import { formatAmount } from '../terminal/progress-line.ts';
import { messageLines } from '../terminal/table.ts';
import type { OutputStream } from '../terminal/terminal.ts';
import { formatClockTime } from '../terminal/times.ts';
import { LastingStates } from './lasting-states.ts';
import { operationBlock } from './operation-block.ts';
import { PhaseLines } from './phase-lines.ts';

/** Shows the progress of an operation until `clear` is called. */
export interface OperationDisplay {
  show(view: OperationView): void;
  clear(): void;
}

/** The agent sends only changes. So a timer must notice that a problem has lasted. */
const REFRESH_MS = 1000;

/**
 * Opens a block that is redrawn in place on a terminal, and one line for each phase elsewhere.
 *
 * @param options - `isVerbose`: one line for each change, also on a terminal.
 */
export function openOperationDisplay(
  stream: OutputStream,
  clock: Clock,
  { isVerbose }: { readonly isVerbose: boolean },
): OperationDisplay {
  if (isVerbose) return openLines(stream, clock, new ChangeLines());
  return refreshed(
    stream.isTTY === true ? openBlock(stream, clock) : openLines(stream, clock, new PhaseLines()),
  );
}

function refreshed(display: OperationDisplay): OperationDisplay {
  let timer: NodeJS.Timeout | undefined;
  const show = (view: OperationView): void => {
    display.show(view);
    clearTimeout(timer);
    timer = setTimeout(show, REFRESH_MS, view).unref();
  };
  return {
    show,
    clear: () => {
      clearTimeout(timer);
      display.clear();
    },
  };
}

function openBlock(stream: OutputStream, clock: Clock): OperationDisplay {
  const block = new LiveBlock(stream);
  const paint = paintFor(stream);
  const states = new LastingStates();
  return {
    show: (view) => {
      const nowMs = clock.now();
      const lasting = states.update(view, nowMs).map(({ text }) => text);
      const gate = view.gate.filter((finding) => lasting.includes(finding));
      block.show(inPlainWords(operationBlock({ ...view, gate }, nowMs, paint)));
    },
    clear: () => {
      block.clear();
    },
  };
}

function openLines(stream: OutputStream, clock: Clock, lines: ChangeLines | PhaseLines): OperationDisplay {
  return {
    show: (view) => {
      const nowMs = clock.now();
      const news = lines.next(view, nowMs);
      for (const line of lines instanceof ChangeLines ? news : inPlainWords(news))
        stream.write(printableLines(messageLines(`${formatClockTime(nowMs)} ${line}`)));
    },
    clear: () => undefined,
  };
}

const BYTES_INTERVAL_MS = 5_000;

/**
 * Decides the lines of `--verbose`: one for each change. Growing byte counts get one every five
 * seconds. Writes nothing.
 */
class ChangeLines {
  readonly #printedAtMs = new Map<string, number>();
  #before: OperationView | undefined;

  /** Returns the new lines, without the time. */
  next(view: OperationView, nowMs: number): string[] {
    const lines = changesOf(this.#before, view);
    for (const host of view.hosts) {
      const line = hostLine(host);
      const isPrinted = lines.includes(line);
      const isDue =
        host.bytes !== undefined && nowMs - (this.#printedAtMs.get(host.agent) ?? 0) >= BYTES_INTERVAL_MS;
      if (!isPrinted && isDue) lines.push(line);
      if (isPrinted || isDue) this.#printedAtMs.set(host.agent, nowMs);
    }
    this.#before = view;
    return lines;
  }
}

type HostView = OperationView['hosts'][number];

/** A host that has not reported yet. */
const NO_REPORT = { reachable: true } as const;

/** Returns one line for each difference between two views of an operation, without the time. */
export function changesOf(before: OperationView | undefined, after: OperationView): string[] {
  const lines: string[] = [];
  if (before?.phase !== after.phase) lines.push(`operation ${after.phase}`);
  for (const host of after.hosts) {
    const previous = before?.hosts.find((other) => other.agent === host.agent) ?? {
      ...NO_REPORT,
      agent: host.agent,
    };
    if (hostText(previous) !== hostText(host)) lines.push(hostLine(host));
  }
  for (const finding of after.gate) {
    if (before?.gate.includes(finding) !== true) lines.push(`gate ${finding}`);
  }
  return lines;
}

/** `h2 preparing fetch-snapshot 120 MiB / 1.0 GiB` */
function hostLine(host: HostView): string {
  const amount = host.bytes === undefined ? [] : [formatAmount(host.bytes, host.totalBytes)];
  return [hostText(host), ...amount].join(' ');
}

/** Describes a host without its byte counts. */
function hostText(host: HostView): string {
  const { agent, phase, reachable, step, failure } = host;
  return [
    agent,
    ...(reachable ? [] : ['UNREACHABLE']),
    ...(phase === undefined ? [] : [phase]),
    ...(step === undefined ? [] : [step]),
    ...(failure === undefined ? [] : [`${failure.code}: ${failure.message}`]),
  ].join(' ');
}
