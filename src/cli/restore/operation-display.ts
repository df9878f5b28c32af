import type { Clock } from '../../base/clock.ts';
import type { OperationView } from '../../formats/operation-view.ts';
import { paintFor } from '../terminal/colour.ts';
import { LiveBlock } from '../terminal/live-block.ts';
import { printableLines } from '../terminal/printable.ts';
import { formatAmount } from '../terminal/progress-line.ts';
import { messageLines } from '../terminal/table.ts';
import type { OutputStream } from '../terminal/terminal.ts';
import { formatClockTime } from '../terminal/times.ts';
import { operationBlock } from './operation-block.ts';

/** Shows the progress of an operation until `clear` is called. */
export interface OperationDisplay {
  show(view: OperationView): void;
  clear(): void;
}

const BYTES_INTERVAL_MS = 5_000;

/** Opens a block that is redrawn in place on a terminal, and one line for each change elsewhere. */
export function openOperationDisplay(stream: OutputStream, clock: Clock): OperationDisplay {
  return stream.isTTY === true ? openBlock(stream, clock) : openChangeLines(stream, clock);
}

function openBlock(stream: OutputStream, clock: Clock): OperationDisplay {
  const block = new LiveBlock(stream);
  const paint = paintFor(stream);
  return {
    show: (view) => {
      block.show(operationBlock(view, clock.now(), paint));
    },
    clear: () => {
      block.clear();
    },
  };
}

/** Growing byte counts are not a change. They are printed at most every five seconds for each host. */
function openChangeLines(stream: OutputStream, clock: Clock): OperationDisplay {
  const printedAtMs = new Map<string, number>();
  let before: OperationView | undefined;
  return {
    show: (view) => {
      const nowMs = clock.now();
      const lines = changesOf(before, view);
      for (const host of view.hosts) {
        const line = hostLine(host);
        const isPrinted = lines.includes(line);
        const isDue =
          host.bytes !== undefined && nowMs - (printedAtMs.get(host.agent) ?? 0) >= BYTES_INTERVAL_MS;
        if (!isPrinted && isDue) lines.push(line);
        if (isPrinted || isDue) printedAtMs.set(host.agent, nowMs);
      }
      before = view;
      for (const line of lines)
        stream.write(printableLines(messageLines(`${formatClockTime(nowMs)} ${line}`)));
    },
    clear: () => undefined,
  };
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
