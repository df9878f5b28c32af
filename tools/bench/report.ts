import {
  cpuRatiosOf,
  isWithinLimits,
  medianRatioOf,
  ratiosOf,
  type BenchmarkResult,
} from './benchmark-result.ts';
import { median } from './paired-rounds.ts';
import type { CpuTimes } from './process-cpu.ts';

const HEAD = [
  'name',
  'rounds',
  'lifeboat',
  'other tool',
  'ratio (min–max)',
  'limit',
  'CPU: etcd + agent + client',
  'CPU: etcd + tool',
  'CPU ratio: etcd, total',
  'lifeboat RSS',
  'other tool RSS',
  '',
] as const;

/** A table in Markdown, with the figures for docs/benchmarks.md. */
export function formatTable(results: readonly BenchmarkResult[]): string {
  const rows = results.map(rowOf);
  const widths = HEAD.map((title, column) =>
    Math.max(title.length, ...rows.map((row) => row[column]?.length ?? 0)),
  );
  const line = (cells: readonly string[]): string =>
    `| ${cells.map((cell, column) => cell.padEnd(widths[column] ?? 0)).join(' | ')} |\n`;
  const remarks = results.flatMap(({ name, remark }) =>
    remark === undefined ? [] : [`\n${name}: ${remark}\n`],
  );
  return [line(HEAD), line(widths.map((width) => '-'.repeat(width))), ...rows.map(line), ...remarks].join('');
}

function rowOf(result: BenchmarkResult): string[] {
  const ratios = ratiosOf(result);
  const figure = (values: number[]): string =>
    result.unit === 'MiB' ? mebibytes(median(values)) : seconds(values);
  const range = `${Math.min(...ratios).toFixed(2)}–${Math.max(...ratios).toFixed(2)}`;
  return [
    result.name,
    String(result.pairs.length),
    figure(result.pairs.map(({ oursMs }) => oursMs)),
    figure(result.pairs.map(({ theirsMs }) => theirsMs)),
    `${medianRatioOf(result).toFixed(2)} (${range})`,
    result.limit === Infinity ? '' : `≤ ${result.limit.toFixed(2)}`,
    ...cpuCells(result),
    mebibytes(result.peakRssMib),
    mebibytes(result.theirPeakRssMib),
    isWithinLimits(result) ? 'pass' : 'FAIL',
  ];
}

function cpuCells({ cpu }: BenchmarkResult): [string, string, string] {
  if (cpu === undefined) return ['', '', ''];
  const secondsOf = (times: readonly CpuTimes[], part: keyof CpuTimes): string =>
    (median(times.map((each) => each[part])) / 1000).toFixed(2);
  const ours = cpu.pairs.map((pair) => pair.ours);
  const theirs = cpu.pairs.map((pair) => pair.theirs);
  const { etcd, total } = cpuRatiosOf(cpu);
  const { limits } = cpu;
  return [
    `${secondsOf(ours, 'etcdMs')} + ${secondsOf(ours, 'agentMs')} + ${secondsOf(ours, 'clientMs')} s`,
    `${secondsOf(theirs, 'etcdMs')} + ${secondsOf(theirs, 'clientMs')} s`,
    `${etcd.toFixed(3)} (≤ ${limits.etcd}), ${total.toFixed(2)} (≤ ${limits.total})`,
  ];
}

function mebibytes(value: number | undefined): string {
  return value === undefined ? '' : `${Math.ceil(value)} MiB`;
}

function seconds(values: readonly number[]): string {
  const ms = median(values);
  return ms < 200 ? `${ms.toFixed(1)} ms` : `${(ms / 1000).toFixed(2)} s`;
}

/** `[{name, rounds, medianRatio, limit, cpuRatios, peakRssMiB}, …]`; what was not measured is null. */
export function formatJson(results: readonly BenchmarkResult[]): string {
  const list = results.map((result) => ({
    name: result.name,
    rounds: result.pairs.length,
    medianRatio: Number(medianRatioOf(result).toFixed(3)),
    limit: result.limit,
    cpuRatios: result.cpu === undefined ? null : cpuRatiosOf(result.cpu),
    peakRssMiB: result.peakRssMib === undefined ? null : Number(result.peakRssMib.toFixed(1)),
  }));
  return `${JSON.stringify(list, null, 2)}\n`;
}
