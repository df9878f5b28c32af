import type { Clock } from '../../base/clock.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import { paintFor } from '../terminal/colour.ts';
import { LiveBlock } from '../terminal/live-block.ts';
import { inPlainWords, printableLines } from '../terminal/printable.ts';
import { messageLines } from '../terminal/table.ts';
import type { OutputStream } from '../terminal/terminal.ts';
import { formatClockTime } from '../terminal/times.ts';
import { ChangeLines } from './change-lines.ts';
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
