import type { Clock } from '../../base/time/clock.ts';
import { TransferRate } from '../../base/time/transfer-rate.ts';
import type { Progress } from '../../formats/methods/control.ts';
import { LiveBlock } from './live-block.ts';
import { printableLines } from './printable.ts';
import { progressLine } from './progress-line.ts';
import type { OutputStream } from './terminal.ts';
import { formatClockTime } from './times.ts';

/** Shows progress until `clear` is called. */
export interface ProgressDisplay {
  show(progress: Progress): void;
  clear(): void;
}

const PLAIN_INTERVAL_MS = 5_000;

/** Redraws one line on a terminal. Elsewhere, prints a line for each phase and every five seconds. */
export function openProgressDisplay(stream: OutputStream, clock: Clock): ProgressDisplay {
  return stream.isTTY === true ? openRewrittenLine(stream, clock) : openPlainLines(stream, clock);
}

function openRewrittenLine(stream: OutputStream, clock: Clock): ProgressDisplay {
  const block = new LiveBlock(stream);
  const rateOf = ratePerPhase(clock);
  return {
    show: (progress) => {
      block.show([progressLine(progress, rateOf(progress))]);
    },
    clear: () => {
      block.clear();
    },
  };
}

function openPlainLines(stream: OutputStream, clock: Clock): ProgressDisplay {
  const rateOf = ratePerPhase(clock);
  let shown: { readonly phase: string; readonly atMs: number } | undefined;
  return {
    show: (progress) => {
      const rate = rateOf(progress);
      const atMs = clock.now();
      if (shown?.phase === progress.phase && atMs - shown.atMs < PLAIN_INTERVAL_MS) return;
      shown = { phase: progress.phase, atMs };
      stream.write(printableLines([`${formatClockTime(atMs)} ${progressLine(progress, rate)}`]));
    },
    clear: () => undefined,
  };
}

function ratePerPhase(clock: Clock): (progress: Progress) => number | undefined {
  let phase: string | undefined;
  let rate = new TransferRate();
  return (progress) => {
    if (progress.phase !== phase) rate = new TransferRate();
    phase = progress.phase;
    return progress.bytes === undefined ? undefined : rate.add(clock.now(), progress.bytes);
  };
}
