import { median, type Pair } from './paired-rounds.ts';
import { totalMs, type CpuTimes } from './process-cpu.ts';

/** The agent may hold this much at its peak, whatever the size of the database. */
const RSS_LIMIT_MIB = 180;

export interface CpuComparison {
  readonly pairs: readonly { readonly ours: CpuTimes; readonly theirs: CpuTimes }[];
  /** The medians of the ratios must not be above them: of etcd alone, and of all processes together. */
  readonly limits: { readonly etcd: number; readonly total: number };
}

/** What each benchmark gets. */
export interface BenchmarkRun {
  readonly sizeMib: number;
  readonly rounds: number;
  /** Empty, and removed afterwards. */
  readonly directory: string;
  readonly say: (text: string) => void;
}

export interface BenchmarkResult {
  readonly name: string;
  readonly pairs: readonly Pair[];
  /** Set if the pairs are no times. */
  readonly unit?: 'MiB';
  /** The median of the rounds' ratios must not be above it. */
  readonly limit: number;
  readonly cpu?: CpuComparison;
  /** Default: 180 MiB. */
  readonly rssLimitMib?: number;
  /** Of the agent, or of the largest of the agents. */
  readonly peakRssMib?: number;
  /** Of what it is compared with. */
  readonly theirPeakRssMib?: number;
  /** Figures without a limit, printed below the table. */
  readonly remark?: string;
}

export function ratiosOf({ pairs }: BenchmarkResult): number[] {
  return pairs.map(({ oursMs, theirsMs }) => oursMs / theirsMs);
}

export function medianRatioOf(result: BenchmarkResult): number {
  return median(ratiosOf(result));
}

export function cpuRatiosOf({ pairs }: CpuComparison): { readonly etcd: number; readonly total: number } {
  return {
    etcd: median(pairs.map(({ ours, theirs }) => ours.etcdMs / theirs.etcdMs)),
    total: median(pairs.map(({ ours, theirs }) => totalMs(ours) / totalMs(theirs))),
  };
}

export function isWithinLimits(result: BenchmarkResult): boolean {
  const { cpu, limit, peakRssMib = 0, rssLimitMib = RSS_LIMIT_MIB } = result;
  return medianRatioOf(result) <= limit && peakRssMib <= rssLimitMib && isCpuWithinLimits(cpu);
}

function isCpuWithinLimits(cpu: CpuComparison | undefined): boolean {
  if (cpu === undefined) return true;
  const ratios = cpuRatiosOf(cpu);
  return ratios.etcd <= cpu.limits.etcd && ratios.total <= cpu.limits.total;
}
