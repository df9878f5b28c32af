import type { OperationView } from '../../formats/operation-view.ts';
import { formatAmount } from '../terminal/progress-line.ts';

const BYTES_INTERVAL_MS = 5_000;

/**
 * Decides the lines of `--verbose`: one for each change. Growing byte counts get one every five
 * seconds. Writes nothing.
 */
export class ChangeLines {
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
