/** Resource use of a process since its start. */
export interface Activity {
  /** Time in which its threads used a CPU or waited for one. */
  readonly cpuDemandMs: number;
  readonly readBytes: number;
  readonly writtenBytes: number;
}

/** Share of one CPU. An idle etcd uses far less. */
const BUSY_SHARE = 0.1;
const BUSY_BYTES = 1024 * 1024;

/**
 * Returns whether a process was busy between two measurements. Waiting for a CPU counts as busy.
 */
export function wasBusy(before: Activity, after: Activity, elapsedMs: number): boolean {
  return (
    after.cpuDemandMs - before.cpuDemandMs > elapsedMs * BUSY_SHARE ||
    after.readBytes - before.readBytes > BUSY_BYTES ||
    after.writtenBytes - before.writtenBytes > BUSY_BYTES
  );
}
